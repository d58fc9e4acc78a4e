/** The descriptions of the keys are complete, and they and `.belt.yml.example` show the real defaults. */
import { readFileSync } from 'node:fs';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';

import { driverBlocks } from '../../drivers/registry.ts';
import { CONFIG_KEYS } from '../../scripts/schemas.ts';
import { readConfigFile } from '../../src/config/config-file.ts';
import { resolveSettings } from '../../src/config/settings.ts';
import { TOP_LEVEL } from '../../src/config/top-level-keys.ts';
import { networkSettings } from '../../src/workspace/network/network-settings.ts';

const EXAMPLE = readFileSync(new URL('../../.belt.yml.example', import.meta.url), 'utf8');
const blocks = await driverBlocks();

/** `# Words` is a sentence and stays one; any other `#` hides a setting. */
function readUncommented(text: string) {
  const content = text.replaceAll(/^# \S.*$|^#/gm, '');
  return readConfigFile({ name: 'example', content }, TOP_LEVEL, blocks);
}

describe('.belt.yml.example', () => {
  test('sets nothing as it stands', () => {
    expect(readConfigFile({ name: 'example', content: EXAMPLE }, TOP_LEVEL, [])).toEqual({
      values: [],
      named: [],
      problems: [],
    });
  });

  test('is right in every line, once the # are gone', () => {
    expect(readUncommented(EXAMPLE).problems).toEqual([]);
  });

  test('shows the values that belt uses without any setting as its defaults', () => {
    const unset = resolveSettings({ flags: {}, env: {}, clusterFile: null, projectFile: null }, blocks, null);
    const { network, rules } = networkSettings(unset);
    const top = { driver: unset.driver, network, open_from: rules.openFrom };
    const defaultsOf = (block) =>
      block === null ? top : v.getDefaults(blocks.find(({ name }) => name === block).schema);

    const { values } = readUncommented(EXAMPLE.split('# == Defaults ==')[1]);
    expect(values.length).toBeGreaterThan(Object.keys(top).length);
    for (const { block, key, value } of values) expect(value, `${block}.${key}`).toEqual(defaultsOf(block)[key]);
  });
});

describe('scripts/config-keys.yml', () => {
  const read = readUncommented(CONFIG_KEYS);
  const valueIn = (block: string | null, key: string): unknown =>
    read.values.find((value) => value.block === block && value.key === key)?.value;

  test('is right in every line, once the # are gone', () => {
    expect(read.problems).toEqual([]);
  });

  test('shows every key outside the blocks', () => {
    expect(Object.keys(TOP_LEVEL).filter((key) => valueIn(null, key) === undefined)).toEqual([]);
  });

  test.each(blocks.map((block) => [block.name, block] as const))(
    'shows every key and variable of %s, and its defaults',
    (name, block) => {
      const keys = Object.keys(block.schema.entries);
      expect(keys.filter((key) => valueIn(name, key) === undefined)).toEqual([]);
      expect(
        Object.values(block.environment)
          .flat()
          .filter((variable) => !CONFIG_KEYS.includes(`$${variable}`)),
      ).toEqual([]);
      const defaults = v.getDefaults(block.schema as never) as Record<string, unknown>;
      const given = Object.entries(defaults).filter(([key, value]) => value !== undefined && key !== 'hosts');
      expect(given.map(([key]) => [key, valueIn(name, key)])).toEqual(given);
    },
  );
});
