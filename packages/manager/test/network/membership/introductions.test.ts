import { decode, encode, failure, settle } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { Introductions } from '../../../src/network/membership/introductions.ts';
import { controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import { FakeMembership, FakeMessenger } from '../../fakes.ts';

function setUp(plan: (to: string) => Promise<void> = async () => undefined) {
  const [messenger, membership] = [new FakeMessenger(), new FakeMembership()];
  const sent: string[] = [];
  const lost: string[] = [];
  messenger.requestPlan = async (to, typeId, bytes) => {
    expect(typeId).toBe(controlTypeIds.introduction);
    sent.push(`${to} ${decode(bytes)}`);
    await plan(to);
    return new Uint8Array(0);
  };
  const onNameLost = ({ code }: { readonly code: string }): void => void lost.push(code);
  const others = ['n2', 'n3'];
  const introductions = new Introductions({
    messenger,
    membership,
    others: () => others,
    isOther: (id) => others.includes(id),
    onNameLost,
  });
  const context = { from: 'n2', role: 'node', signal: new AbortController().signal } as const;
  const receive = async (text: string): Promise<unknown> =>
    messenger.handlers.get(controlTypeIds.introduction)?.(encode(text), context);
  return { introductions, membership, others, sent, lost, receive };
}

describe('a node that its peers know under another address', () => {
  it('announces its gossip address once to each peer, including peers that appear later', async () => {
    const { introductions, membership, others, sent } = setUp();
    introductions.memberChanged(null);
    await introductions.settled();
    expect(sent).toEqual([]);
    membership.knownElsewhere();
    introductions.memberChanged(null);
    await introductions.settled();
    const place = '{"host":"127.0.0.1","port":1}';
    expect(sent).toEqual([`n2 ${place}`, `n3 ${place}`]);
    others.push('n4');
    introductions.memberChanged('n4');
    expect(sent[2]).toBe(`n4 ${place}`);
  });

  it('retries unreachable peers, but not those that do not support introductions', async () => {
    const codes: Record<string, string> = {
      n2: 'TRANSPORT_TIMEOUT',
      n3: 'TRANSPORT_REMOTE_ERROR',
    };
    const { introductions, membership, sent, lost } = setUp((to) =>
      Promise.reject(failure(codes[to] ?? '', 'safe')),
    );
    membership.knownElsewhere();
    await settle();
    introductions.memberChanged('n9');
    await settle();
    expect(sent.map((one) => one.slice(0, 2))).toEqual(['n2', 'n3', 'n2']);
    expect(lost).toEqual([]);
  });

  it('learns that its ID is taken when a newer process has started', async () => {
    const { membership, lost } = setUp(() => Promise.reject(failure('TRANSPORT_BOOT_ENDED', 'safe')));
    membership.knownElsewhere();
    await settle();
    expect(lost).toEqual(['TRANSPORT_BOOT_ENDED', 'TRANSPORT_BOOT_ENDED']);
  });
});

describe('a lost connection', () => {
  it('may mean that another process took the node ID: the peer is asked, unless the close was graceful', async () => {
    const { introductions, sent, lost } = setUp(() =>
      Promise.reject(failure('TRANSPORT_BOOT_ENDED', 'safe')),
    );
    introductions.connectionLost('n2', 'TRANSPORT_CONNECTION_IDLE');
    introductions.connectionLost('dead', 'TRANSPORT_CONNECTION_LOST');
    expect(sent).toEqual([]);
    introductions.connectionLost('n2', 'TRANSPORT_CONNECTION_LOST');
    await settle();
    expect([sent.length, lost]).toEqual([1, ['TRANSPORT_BOOT_ENDED']]);
  });
});

describe('an introduction', () => {
  it('is trusted for its sender, and rejected if it has no address', async () => {
    const { membership, receive } = setUp();
    await receive('{"host":"10.0.0.2","port":7000}');
    expect(membership.vouched).toEqual([['n2', { host: '10.0.0.2', port: 7000 }]]);
    const bad = [
      '',
      'null',
      '{"host":"10.0.0.2"}',
      '{"host":"10.0.0.2","port":0}',
      `{"host":"${'a'.repeat(2000)}"}`,
    ];
    for (const text of bad)
      await expect(receive(text)).rejects.toMatchObject({ code: 'MANAGER_MESSAGE_REFUSED' });
    expect(membership.vouched).toHaveLength(1);
  });
});
