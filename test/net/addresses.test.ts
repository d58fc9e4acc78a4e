import { describe, expect, test } from 'vitest';
import {
  formatAddress,
  hostOf,
  joinHostPort,
  requireHostPort,
  parseAddress,
  splitHostPort,
} from '../../src/net/addresses.ts';
import {
  canonicalCidr,
  contains,
  formatCidr,
  freeBlocks,
  requireCidr,
  overlaps,
  parseCidr,
} from '../../src/net/cidr.ts';
import * as fc from '../property.ts';

describe('addresses', () => {
  test.each([
    ['0.0.0.0', 4, 0n],
    ['192.0.2.1', 4, 0xc0000201n],
    ['255.255.255.255', 4, 0xffffffffn],
    ['::', 6, 0n],
    ['::1', 6, 1n],
    ['2001:db8::1', 6, 0x20010db8000000000000000000000001n],
    ['::ffff:192.0.2.1', 6, 0xffffc0000201n],
    ['1:2:3:4:5:6:7:8', 6, 0x00010002000300040005000600070008n],
  ])('parses %s', (text, family, value) => {
    expect(parseAddress(text)).toEqual({ family, value });
  });

  test.each([
    '',
    '1.2.3',
    '1.2.3.4.5',
    '01.2.3.4',
    '256.0.0.1',
    '1.2.3.4 ',
    '1.2.3.+4',
    'node1',
    ':',
    ':::',
    '1:2:3:4:5:6:7',
    '1:2:3:4:5:6:7:8:9',
    '1::2::3',
    '12345::',
    'fe80::1%eth0',
    '[::1]',
    '1:2:3:4:5:6:7::8',
    '192.0.2.1::',
  ])('rejects %j', (text) => {
    expect(parseAddress(text)).toBeNull();
  });

  test('formatting and parsing round-trips every address', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(4 as const, 6 as const),
        fc.bigInt({ min: 0n, max: (1n << 128n) - 1n }),
        (family, n) => {
          const address = { family, value: family === 4 ? n & 0xffffffffn : n };
          expect(parseAddress(formatAddress(address))).toEqual(address);
        },
      ),
    );
  });

  test.each([
    ['2001:0DB8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
    ['0:0:0:0:0:0:0:0', '::'],
    ['1:0:2:3:4:5:6:7', '1:0:2:3:4:5:6:7'],
  ])('formats %s as %s', (text, canonical) => {
    expect(formatAddress(parseAddress(text) as never)).toBe(canonical);
  });
});

describe('host:port', () => {
  test.each([
    ['10.0.0.1:2378', { host: '10.0.0.1', port: 2378 }],
    ['node-1.example:22', { host: 'node-1.example', port: 22 }],
    ['[2001:db8::1]:2378', { host: '2001:db8::1', port: 2378 }],
    ['10.0.0.1', null],
    ['2001:db8::1', null],
    ['[::1]', null],
    ['a:b:1', null],
    ['a:65536', null],
    [':22', null],
    ['a:', null],
  ])('%s', (text, parts) => {
    expect(splitHostPort(text)).toEqual(parts);
    if (parts === null) expect(() => requireHostPort(text)).toThrow(`'${text}': expected host:port`);
    else expect(joinHostPort(parts.host, parts.port)).toBe(text);
  });

  test.each([
    ['10.0.0.1:2377', '10.0.0.1'],
    ['10.0.0.1', '10.0.0.1'],
    ['[::1]:2377', '::1'],
    ['[::1]', '::1'],
    ['2001:db8::1', '2001:db8::1'],
    ['name', 'name'],
  ])('host of %s', (text, host) => {
    expect(hostOf(text)).toBe(host);
  });
});

describe('CIDR blocks', () => {
  test.each([
    ['10.1.2.3/8', '10.0.0.0/8'],
    ['203.0.113.7', '203.0.113.7/32'],
    ['0.0.0.0/0', '0.0.0.0/0'],
    ['2001:db8::5/32', '2001:db8::/32'],
    ['::1', '::1/128'],
  ])('%s is %s', (text, canonical) => {
    expect(formatCidr(requireCidr(text))).toBe(canonical);
  });

  test.each(['10.0.0.0/33', '10.0.0.0/-1', '10.0.0.0/8/8', 'x/8', '10.0.0.0/', '::/129', 'anywhere'])(
    'rejects %s',
    (text) => {
      expect(parseCidr(text)).toBeNull();
    },
  );

  test.each([
    ['10.0.0.0/8', '10.3.0.0/16', true],
    ['10.3.0.0/16', '10.0.0.0/8', true],
    ['10.3.0.0/16', '10.4.0.0/16', false],
    ['172.31.0.0/16', '172.31.0.0/16', true],
    ['0.0.0.0/0', '::/0', false],
    ['0.0.0.0/0', '203.0.113.7', true],
  ])('%s and %s overlap: %s', (a, b, expected) => {
    expect(overlaps(requireCidr(a), requireCidr(b))).toBe(expected);
  });

  test('contains is not symmetric', () => {
    expect(contains(requireCidr('10.0.0.0/8'), requireCidr('10.1.0.0/16'))).toBe(true);
    expect(contains(requireCidr('10.1.0.0/16'), requireCidr('10.0.0.0/8'))).toBe(false);
  });

  test('freeBlocks skips used blocks of any size', () => {
    const taken = ['10.0.0.0/10', '10.65.3.0/24', '10.67.0.0/16'].map(requireCidr);
    const free = freeBlocks(requireCidr('10.0.0.0/8'), 16, taken);
    expect([free.next().value, free.next().value, free.next().value].map((one) => formatCidr(one as never))).toEqual([
      '10.64.0.0/16',
      '10.66.0.0/16',
      '10.68.0.0/16',
    ]);
    expect([...freeBlocks(requireCidr('10.0.0.0/15'), 16, [requireCidr('10.0.0.0/8')])]).toEqual([]);
  });
});

describe('canonical CIDR notation', () => {
  test.each([
    ['203.0.113.7', '203.0.113.7/32'],
    ['203.0.113.7/24', '203.0.113.0/24'],
    ['255.255.255.255/1', '128.0.0.0/1'],
    ['2001:DB8:0::1', '2001:db8::1/128'],
    ['::/0', '::/0'],
    ['VirtualNetwork', 'VirtualNetwork'],
    ['1.2.3.4/33', '1.2.3.4/33'],
  ])('%s is %s', (given, canonical) => {
    expect(canonicalCidr(given)).toBe(canonical);
  });
});
