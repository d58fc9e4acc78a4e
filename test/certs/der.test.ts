/** The subset of DER that belt encodes and decodes. */
import { describe, expect, test } from 'vitest';
import { bits, decode, encode, integer, octets, oid, sequence, tagged, time } from '../../src/certs/der.ts';

describe('DER', () => {
  test.each([
    ['a short value', octets(Buffer.alloc(127)), `047f${'00'.repeat(127)}`],
    ['a one-byte long-form length', octets(Buffer.alloc(128)), `048180${'00'.repeat(128)}`],
    ['a two-byte long-form length', octets(Buffer.alloc(256)), `04820100${'00'.repeat(256)}`],
    ['zero', integer(Buffer.of(0)), '020100'],
    ['leading zeros', integer(Buffer.of(0, 0, 1)), '020101'],
    ['a high first bit', integer(Buffer.of(0x80)), '02020080'],
    ['a bit string with unused bits', bits(Buffer.of(0x80), 7), '03020780'],
    ['an identifier', oid('1.2.840.10045.4.3.2'), '06082a8648ce3d040302'],
    ['a tag around items', tagged(3, [integer(Buffer.of(2))]), 'a303020102'],
    ['a tag around bytes', tagged(6, Buffer.from('a')), '860161'],
    ['a sequence', sequence(integer(Buffer.of(1)), integer(Buffer.of(2))), '3006020101020102'],
    [
      'the last second of UTCTime',
      time(Date.UTC(2049, 11, 31, 23, 59, 59, 999)),
      `170d${Buffer.from('491231235959Z').toString('hex')}`,
    ],
    [
      'the first of GeneralizedTime',
      time(Date.UTC(2050, 0, 1)),
      `180f${Buffer.from('20500101000000Z').toString('hex')}`,
    ],
  ])('%s', (_name, der, hex) => {
    expect(der.toString('hex')).toBe(hex);
    expect(encode(decode(der)).toString('hex')).toBe(hex);
  });
});
