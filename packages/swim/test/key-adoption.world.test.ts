/** A running pool adopts a gossip key in three rolling restarts. */
import { keyring } from '@cluster/swim/node';
import { describe, expect, it } from 'vitest';
import { decodePacket, encodePacket } from '../src/wire/packet.ts';
import { Pool } from './pool.ts';

const gossipKeys = [Buffer.alloc(32, 5).toString('base64')];
const stages = ['no key', 'send', 'accept', 'refuse'] as const;
type Stage = (typeof stages)[number];

/** Members `a` and `b`, which have not joined each other. Without the TCP fallback, only datagrams acknowledge their probes. */
function pair(a: Stage, b: Stage): Pool {
  const stageOf: Record<string, Stage> = { a, b };
  const pool = new Pool(0, 1, {}, {}, (name) =>
    stageOf[name] === 'no key' ? {} : { cipher: keyring(gossipKeys) },
  );
  for (const [name, stage] of Object.entries(stageOf))
    pool.spawn(name, {
      label: 'shop',
      streamProbe: false,
      ...(stage !== 'no key' && { gossipKeys, gossipPlaintext: stage }),
    });
  pool.world.runFor(50);
  return pool;
}

const pairs = (distance: (steps: number) => boolean): (readonly [Stage, Stage])[] =>
  stages.flatMap((a, i) => stages.filter((_, j) => distance(Math.abs(i - j))).map((b) => [a, b] as const));

describe('members at the stages of a key adoption', () => {
  it.each(pairs((steps) => steps <= 1))('%s joins %s, and all UDP probes succeed', (a, b) => {
    const pool = pair(a, b);
    expect(pool.join('a', 'b')).toEqual({ ok: true, value: 1 });
    pool.world.runFor(40_000);
    for (const metrics of pool.metrics.values()) {
      expect(metrics.value('ack_count')).toBeGreaterThan(30);
      expect(metrics.value('ping_failures')).toBe(0);
    }
  });

  it.each(pairs((steps) => steps > 1))('%s cannot join %s, which skips a stage', (a, b) => {
    expect(pair(a, b).join('a', 'b')).toMatchObject({ ok: false, error: { code: 'SWIM_KEY_MISMATCH' } });
  });
});

describe('a packet that no key opens', () => {
  const wire = { label: new Uint8Array(), cipher: keyring(gossipKeys), inflateBytesMax: 1000 };
  const user = { type: 'user', payload: Uint8Array.of(1, 2, 3) } as const;

  it('is read as plaintext only if that is accepted', () => {
    const packet = encodePacket([user], true, { ...wire, plaintext: 'send' });
    expect(decodePacket(packet, { ...wire, plaintext: 'accept' }).messages).toEqual([user]);
    expect(decodePacket(packet, wire)).toEqual({ messages: [], rejected: ['key'] });
  });

  it('is reported as a wrong key if it is not plaintext either', () => {
    const cipher = keyring([Buffer.alloc(32, 6).toString('base64')]);
    const packet = encodePacket([user], true, { ...wire, cipher });
    expect(decodePacket(packet, { ...wire, plaintext: 'accept' })).toEqual({
      messages: [],
      rejected: ['key'],
    });
  });
});
