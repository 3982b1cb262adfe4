/**
 * The uploader of the backup archive, which runs at the leader of the main group. It stores nothing locally: a successor resumes from
 * the newest increment in the store. Increments and bases are uploaded concurrently, and each backs off on its own.
 */
import { effect } from '@cluster/core';
import { backoffMs, failures } from '@cluster/core/support';
import { assign, setup } from 'xstate';

export type ArchiveEvent =
  | { readonly type: 'ELECTED' }
  | { readonly type: 'DEPOSED' }
  | { readonly type: 'RESUMED' }
  /** `isNew`: the round differs from the last increment, or that is almost a minute old. */
  | { readonly type: 'COLLECTED'; readonly isNew: boolean; readonly isOneCut: boolean }
  /** `namesNewBase`: it is the first point that is restored from the last base. */
  | { readonly type: 'UPLOADED'; readonly namesNewBase: boolean }
  | { readonly type: 'ROUND_FAILED' }
  /** The node is leaving, and wants its last writes archived. */
  | { readonly type: 'ROUND_DUE' }
  | { readonly type: 'BASE_DUE' }
  | { readonly type: 'BASE_UPLOADED' }
  | { readonly type: 'BASE_FAILED' }
  | { readonly type: 'PRUNED' }
  | { readonly type: 'PRUNE_FAILED' }
  /** `isIntact`: the store has responded, and has all objects of this uploader's chain. */
  | { readonly type: 'CHECKED'; readonly isIntact: boolean };

interface Context {
  readonly everyMs: number;
  /** The next round has to find the end of the archive first. */
  readonly isListingDue: boolean;
  readonly wasOneCut: boolean;
  readonly roundFailures: number;
  /** The bases that were begun since one last became usable. */
  readonly baseAttempts: number;
}

const checkEveryMs = 3_600_000;
const backoff = { firstMs: 1000, roundMaxMs: 15_000, baseMaxMs: 600_000, doublings: 11 };
const oneMore = (count: number): number => Math.min(count + 1, backoff.doublings);

/** Uploads increments and bases to the backup store, and applies the retention. */
export const archiveMachine = setup({
  types: { context: {} as Context, events: {} as ArchiveEvent, input: {} as Pick<Context, 'everyMs'> },
  guards: {
    isNew: ({ event }) => event.type === 'COLLECTED' && event.isNew,
    isListingDue: ({ context }) => context.isListingDue,
    isIntact: ({ event }) => event.type === 'CHECKED' && event.isIntact,
  },
  delays: {
    interval: ({ context }) => Math.min(context.everyMs, context.wasOneCut ? Infinity : backoff.roundMaxMs),
    roundBackoff: ({ context: { everyMs, roundFailures } }) =>
      backoffMs(Math.min(everyMs, backoff.firstMs), roundFailures, Math.min(3 * everyMs, backoff.roundMaxMs)),
    checkInterval: checkEveryMs,
    baseBackoff: ({ context }) => backoffMs(backoff.firstMs / 2, context.baseAttempts, backoff.baseMaxMs),
  },
  actions: {
    reset: assign({ roundFailures: 0, baseAttempts: 0 }),
    listingDue: assign({ isListingDue: true }),
    listed: assign({ isListingDue: false }),
    collected: assign({ wasOneCut: ({ event }) => event.type === 'COLLECTED' && event.isOneCut }),
    roundDone: assign({ roundFailures: 0 }),
    roundFailed: assign({ roundFailures: ({ context }) => oneMore(context.roundFailures) }),
    uploaded: assign({
      baseAttempts: ({ context, event }) =>
        event.type === 'UPLOADED' && event.namesNewBase ? 0 : context.baseAttempts,
    }),
    baseBegun: assign({ baseAttempts: ({ context }) => oneMore(context.baseAttempts) }),
    resume: effect(),
    collect: effect(),
    uploadIncrement: effect(),
    uploadBase: effect(),
    prune: effect(),
    check: effect(),
  },
}).createMachine({
  id: 'manager.archive',
  meta: failures({
    what: 'continuous backup failed',
    code: 'MANAGER_BACKUP_FAILED',
    on: {
      ROUND_FAILED: 'the store or a Raft log was unavailable',
      BASE_FAILED: 'the base could not be taken or uploaded',
      PRUNE_FAILED: 'expired objects could not be deleted',
    },
  }),
  context: ({ input }) => ({
    everyMs: input.everyMs,
    isListingDue: true,
    wasOneCut: true,
    roundFailures: 0,
    baseAttempts: 0,
  }),
  initial: 'standby',
  states: {
    standby: {
      description: 'This node does not lead the main group, or the cluster has had no write yet.',
      on: { ELECTED: { target: 'active', actions: 'reset' } },
    },
    active: {
      description:
        'This node is the uploader. A deposed one may still upload, which only adds a side branch.',
      type: 'parallel',
      on: { DEPOSED: 'standby' },
      states: {
        log: {
          description: 'Uploads the new entries of all Raft groups, one round at a time.',
          initial: 'resuming',
          states: {
            resuming: {
              description: 'Lists the store, and reads the positions of the newest increment.',
              entry: ['listingDue', 'resume'],
              on: { RESUMED: { target: 'collecting', actions: 'listed' }, ROUND_FAILED: 'backingOff' },
            },
            collecting: {
              description:
                'Checks that each log continues the archive, runs the read barriers, and chooses the cut.',
              entry: 'collect',
              on: {
                COLLECTED: [
                  { guard: 'isNew', target: 'uploading', actions: 'collected' },
                  { target: 'waiting', actions: 'collected' },
                ],
                ROUND_FAILED: 'backingOff',
              },
            },
            uploading: {
              description: 'Streams the entries up to the cut into one increment.',
              entry: 'uploadIncrement',
              on: { UPLOADED: { target: 'waiting', actions: 'uploaded' }, ROUND_FAILED: 'backingOff' },
            },
            waiting: {
              description:
                'The archive has caught up. A new base restores nothing until an increment names it.',
              entry: 'roundDone',
              after: { interval: [{ guard: 'isListingDue', target: 'resuming' }, { target: 'collecting' }] },
              on: { BASE_UPLOADED: 'collecting', ROUND_DUE: 'collecting' },
            },
            backingOff: {
              description:
                'The last step has failed. The replicas retain their entries meanwhile, up to a limit.',
              exit: 'roundFailed',
              after: {
                roundBackoff: [{ guard: 'isListingDue', target: 'resuming' }, { target: 'collecting' }],
              },
            },
          },
        },
        base: {
          description: 'Takes the full backups that increments are replayed on, and maintains the store.',
          initial: 'idle',
          states: {
            idle: {
              description:
                'A base is due after a gap, daily, and when the increments have outgrown the last one.',
              on: { BASE_DUE: 'uploading' },
              after: { checkInterval: 'checking' },
            },
            checking: {
              description:
                'Lists the store to notice lost objects. That can take a minute, so rounds continue.',
              entry: 'check',
              on: {
                CHECKED: [
                  { guard: 'isIntact', target: 'idle' },
                  { target: 'idle', actions: 'listingDue' },
                ],
              },
            },
            uploading: {
              description: 'Takes a backup and uploads it in parts, with its manifest last.',
              entry: ['baseBegun', 'uploadBase'],
              on: { BASE_UPLOADED: 'pruning', BASE_FAILED: 'backingOff' },
            },
            pruning: {
              description:
                'Deletes what no time within `keepMs` needs. After a failure, the next base retries that.',
              entry: 'prune',
              on: { PRUNED: 'backingOff', PRUNE_FAILED: 'backingOff' },
            },
            backingOff: {
              description:
                'Each base pauses writes, so the next one waits longer while they fail, or gaps keep making them useless.',
              after: { baseBackoff: 'idle' },
            },
          },
        },
      },
    },
  },
});
