/** The table of control messages, and the extension of its ID range. */
import { ManualClock, rejection } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { codeOf } from '../../../src/base/errors.ts';
import { handleControl, json, requestControl } from '../../../src/network/messaging/control.ts';
import { controlMessages, controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import {
  envelopeTypeId,
  extended,
  withExtendedTypes,
} from '../../../src/network/messaging/extended-types.ts';
import { Loopback } from '../../../src/network/messaging/loopback.ts';
import { messageTypeIds } from '../../../src/network/messaging/messages.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import { FakeMessenger } from '../../fakes.ts';

const number = json('number', z.number());
const double = {
  id: extended(258),
  from: ['node'],
  request: number,
  response: number,
} as const;

/** A messenger that receives its own requests. */
function connected(): { messenger: MessengerComponent; sent: (readonly number[])[] } {
  const loopback = new Loopback('n1', new ManualClock());
  const sent: (readonly number[])[] = [];
  const wire: MessengerComponent = Object.assign(new FakeMessenger(), {
    handle: loopback.handle.bind(loopback),
    request: (_to: string, typeId: number, bytes: Uint8Array) => {
      sent.push([typeId, ...bytes]);
      return loopback.request(typeId, bytes, { timeoutMs: 1000 });
    },
  });
  return { messenger: withExtendedTypes(wire), sent };
}

describe('control message IDs', () => {
  it('are unique, and outside the range of applications', () => {
    const ids = [envelopeTypeId, ...Object.values(controlTypeIds), ...Object.values(messageTypeIds)];
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids.filter((id) => id >= 64 && id < extended(0))).toEqual([]);
  });

  it('are not reused', () => {
    const retired = [40, 54, extended(4), extended(15), extended(35)];
    expect(Object.values(controlTypeIds).filter((id) => retired.includes(id))).toEqual([]);
  });

  it('keep their released values', () => {
    const released = `openSession roster coordination sessionCall sessionCopy transactionWork nodeAddresses introduction
      - pathReport pathMatrix pathTrain heartbeat commandRules sessionRequest forgetMember nodeHealth departure
      leader rows - - - checksum bootstrap autopilot nodeChange - topology gatewayTransaction sqlStream
      replicaProgress`;
    const from32 = released.split(/\s+/).flatMap((name, at) => (name === '-' ? [] : [[name, 32 + at]]));
    expect(controlTypeIds).toMatchObject({ raft: 1, ...Object.fromEntries(from32) });
  });
});

describe('binary control messages', () => {
  const { autopilot, openSession, rows, transactionWork } = controlMessages;
  const page = { nodeId: 'n', columns: [], rows: [], index: null, failure: null };

  it('keep their released bytes', () => {
    const work = { id: 't', participant: 'p', statement: { sql: 'x', params: [1, 'a'] }, timeoutMs: 5.5 };
    const encoded = [
      autopilot.request.encode(true),
      openSession.request.encode(null),
      openSession.response.encode(2 ** 40 + 1),
      transactionWork.request.encode(work),
      rows.request.encode({ sql: 'x', params: [], cursor: { id: 3, step: 'close' }, timeoutMs: 9 }),
      rows.response.encode(page),
    ];
    expect(encoded.map((bytes) => Buffer.from(bytes).toString('hex'))).toEqual([
      '01',
      '',
      '0000010000000001',
      '03742f7040a55175657279a1789201a161a57374616c6500c0c0c0c206',
      '40a55175657279a17890a57374616c6503c0c0c0c309',
      '41ab5175657279526573756c74909000c0a16ec0c0c0',
    ]);
  });

  it('report a page of rows that is too large as a failure of that page', () => {
    const bytes = rows.response.encode({ ...page, rows: [['x'.repeat(17 << 20)]] });
    expect(rows.response.decode(bytes).failure?.code).toBe('MANAGER_MESSAGE_INVALID');
  });
});

describe('an extended message', () => {
  it('travels in the envelope type, after its 16-bit number', async () => {
    const { messenger, sent } = connected();
    handleControl(messenger, double, (value) => value * 2);
    expect(await requestControl(messenger, 'n1', double, 4, {})).toBe(8);
    expect(sent).toEqual([[31, 1, 2, '4'.charCodeAt(0)]]);
  });

  it('is rejected as an unknown type by a node that knows only other extended messages', async () => {
    const { messenger } = connected();
    handleControl(messenger, { ...double, id: extended(0) }, (value) => value);
    expect(codeOf(await rejection(requestControl(messenger, 'n1', double, 4, {})))).toBe(
      'TRANSPORT_UNKNOWN_TYPE',
    );
    const truncated = messenger.request('n1', envelopeTypeId, Uint8Array.of(0), {});
    expect(codeOf(await rejection(truncated))).toBe('TRANSPORT_UNKNOWN_TYPE');
  });

  it('is rejected from a role that may not send it', async () => {
    const { messenger } = connected();
    handleControl(messenger, { ...double, from: ['client'] }, (value) => value);
    expect(await rejection(requestControl(messenger, 'n1', double, 4, {}))).toMatchObject({
      remoteCode: 'TRANSPORT_NOT_AUTHORIZED',
    });
  });
});
