import { describe, expect, test } from 'vitest';

import type { MachineType } from '../../src/machines/machine.ts';
import { memoryOfSize, resolveSize } from '../../src/provision/sizes.ts';

const type = (
  name: string,
  memoryMb: number,
  vcpus: number,
  pricePerHour: number | null,
  regions: string[] | null = null,
): MachineType => ({ name, memoryMb, vcpus, pricePerHour, regions });
const TYPES = [
  type('s-half', 512, 1, 0.006, ['nyc1', 'fra1']),
  type('s-1', 1024, 1, 0.009),
  type('c-1', 1024, 2, 0.008),
  type('s-8-dear', 8192, 4, 0.09),
  type('s-8', 8192, 4, 0.07),
  type('s-8-unpriced', 8192, 4, null),
  type('s-16', 16_384, 8, 0.1),
  { ...type('gpu-1', 8192, 1, 0.01), isSpecial: true },
  { ...type('gpu-32', 32_768, 8, 3), isSpecial: true },
];

describe('sizes', () => {
  test.each<[string, number | null]>([
    ['512mb', 512],
    ['8192MB', 8192],
    ['16gb', 16_384],
    ['1.5g', 1536],
    ['1GiB', 1024],
    ['2 gb', 2048],
    ['512m', 512],
    ['s-2vcpu-4gb', null],
    ['t3.large', null],
    ['Standard_D4s_v5', null],
    ['c-4', null],
    ['m-2vcpu-16gb', null],
    ['gb', null],
    ['-1gb', null],
  ])('%s is %s MB', (size, memoryMb) => expect(memoryOfSize(size)).toBe(memoryMb));

  test.each<[string, string[], string]>([
    ['512mb', ['nyc1'], 's-half'],
    ['512mb', ['sgp1'], 'c-1'],
    ['512mb', ['nyc1', 'fra1'], 's-half'],
    ['512mb', ['nyc1', 'sgp1'], 'c-1'],
    ['600mb', [], 'c-1'],
    ['8192MB', [], 's-8'],
    ['8gb', [], 's-8'],
    ['9gb', [], 's-16'],
    ['c-1', [], 'c-1'],
    ['17gb', [], 'gpu-32'],
    ['gpu-1', [], 'gpu-1'],
  ])('%s in %j is %s', (size, regions, expected) => expect(resolveSize(TYPES, size, regions).type).toBe(expected));

  test.each<[string, boolean]>([
    ['m7g.large', true],
    ['t3.metal', true],
    ['t3.mico', false],
    ['t3-micro', false],
    ['small', false],
    ['3xb', false],
  ])('%s may be a type that a cloud does not list: %s', (size, may) => {
    const resolve = (): string => resolveSize([type('t3.micro', 1024, 2, null)], size, []).type;
    if (may) expect(resolve()).toBe(size);
    else expect(resolve).toThrow(`Unknown size '${size}'`);
  });

  test('without prices, the least memory and then the fewest vCPUs decide', () => {
    expect(
      resolveSize(
        TYPES.map((one) => ({ ...one, pricePerHour: null })),
        '600mb',
        [],
      ).type,
    ).toBe('s-1');
  });

  test('a whole list has all types, and the one that was meant', () => {
    expect(() => resolveSize(TYPES, 's-hafl', [])).toThrow(
      expect.objectContaining({ slip: { typed: 's-hafl', meant: 's-half' } }),
    );
  });

  test('nothing is large enough', () => {
    expect(() => resolveSize(TYPES, '64gb', ['nyc1'])).toThrow(
      'No instance type in nyc1 has 65536 MB of memory. The largest has 32768 MB',
    );
  });
});

test('a word is no instance type where all types are amounts of memory', () => {
  const types = [{ name: '512mb', memoryMb: 512, vcpus: 1, pricePerHour: null, regions: null }];
  expect(() => resolveSize(types, 'banana', [])).toThrow("Unknown size 'banana'");
});
