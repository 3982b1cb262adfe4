/** Our compressed output: decoded by our own code here, and by Serf in `serf.system.test.ts`, whose preset compresses. */
import { Prng } from '@cluster/core';
import { parseSwimConfig } from '@cluster/swim/support';
import { describe, expect, it } from 'vitest';
import { deflateLzw } from '../src/wire/lzw-encode.ts';
import { inflateLzw } from '../src/wire/lzw.ts';
import { encodeMessage } from '../src/wire/messages.ts';
import { compressed, decodePacket, encodePacket } from '../src/wire/packet.ts';
import { encodePushPull, sealStream, StreamDecoder } from '../src/wire/stream.ts';
import { alive, noBytes, peer } from './core-rig.ts';

const options = {
  label: noBytes,
  cipher: undefined,
  inflateBytesMax: 1 << 20,
  streamBytesMax: 1 << 20,
  userBytesMax: 1 << 20,
  compress: true,
};
const long = { meta: new Uint8Array(400).fill(65) };

describe('compression', () => {
  it('round-trips any input, across many tables and code widths', () => {
    const prng = Prng.fromSeed(7);
    for (let i = 0; i < 150; i++) {
      const length = prng.below(i < 10 ? 60_000 : 2000);
      const letters = prng.between(1, 256);
      const bytes = Uint8Array.from({ length }, () => prng.below(letters));
      const packed = deflateLzw(bytes);
      expect(Buffer.compare(inflateLzw(packed, 60_000), bytes)).toBe(0);
    }
  });

  it('is not applied to outgoing packets, where it would save no packet, but is decoded in incoming ones', () => {
    const messages = [alive('a', 1, long), alive('b', 2, long)];
    const packet = encodePacket(messages.map(encodeMessage), false, options);
    expect(packet[0]).toBe(7);
    const ofMemberlist = compressed(packet);
    expect(ofMemberlist.length).toBeLessThan(250);
    expect(decodePacket(ofMemberlist, options)).toEqual({ messages, rejected: [] });
  });

  it('leaves incompressible data unchanged', () => {
    const noise = Uint8Array.from({ length: 600 }, (_, i) => (i * i * 31 + i * 7 + (i >> 3)) & 255);
    for (const body of [noBytes, Uint8Array.of(5), noise])
      expect(compressed(body).length).toBeLessThanOrEqual(body.length);
  });

  it('makes a push/pull smaller', () => {
    const members = Array.from({ length: 100 }, (_, i) => ({ ...peer(`n${i}`), ...long }));
    const content = { join: true, members, userState: noBytes };
    const body = encodePushPull(content);
    const sealed = sealStream(body, options);
    expect(sealed.length * 4).toBeLessThan(body.length);
    expect(new StreamDecoder(options).push(sealed)).toEqual({
      kind: 'pushPull',
      content,
      skipped: [],
    });
  });

  it('is on unless it is turned off', () => {
    const isOn = (preset: 'default' | 'lan' | 'wan' | 'local'): boolean =>
      parseSwimConfig({ name: 'a', preset }).compression;
    expect([isOn('default'), isOn('lan'), isOn('wan'), isOn('local')]).toEqual([true, true, true, true]);
    expect(parseSwimConfig({ name: 'a', preset: 'lan', compression: false }).compression).toBe(false);
  });
});
