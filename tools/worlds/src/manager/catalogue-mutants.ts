/** Planted bugs in the catalogue of shards. */
import { catalogueMachine } from '@cluster/manager/machines';
import type { CatalogueMutant } from './catalogue-world.ts';

export const uncommittedAdopted: CatalogueMutant = {
  name: 'a count is used before it is committed',
  change: ({ log }) => ({
    log: {
      ...log,
      view: () => {
        const view = log.view();
        return view && { ...view, isCommitted: true };
      },
    },
  }),
};

export const outdatedSurvey: CatalogueMutant = {
  name: 'a new leader records the result of a survey from before the last entry',
  change: () => ({ machine: catalogueMachine.provide({ guards: { isCurrent: () => true } }) }),
};

export const restoreForgets: CatalogueMutant = {
  name: 'a restored cluster takes its count from the settings',
  change: () => ({ stored: () => null }),
};

export const silenceRetires: CatalogueMutant = {
  name: 'a voter that does not respond counts as listing no shard',
  change: ({ ask, declared }) => ({
    ask: (to, isOutdated, done) =>
      ask(to, isOutdated, (report) =>
        done(report ?? { ...declared, shards: [], started: [], log: null, stored: null }),
      ),
  }),
};

export const leaderNotTold: CatalogueMutant = {
  name: 'followers do not tell the leader of a new shard',
  change: ({ ask }) => ({ ask: (to, _isOutdated, done) => ask(to, false, done) }),
};
