/** The JSON Schemas for editors are generated from the code, and accept and reject the same files as belt. */
import { globSync, readFileSync } from 'node:fs';
import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { driverBlocks } from '../../drivers/registry.ts';
import { CONFIG_KEYS, schemaTexts } from '../../scripts/schemas.ts';
import { readClusterFile } from '../../src/config/cluster-file.ts';

const texts = await schemaTexts();
const textOf = (name: string): string => Object.entries(texts).find(([file]) => file.endsWith(name))?.[1] ?? '';
const validatorFor = (name: string) =>
  new Ajv({ strict: false, validateFormats: false }).compile(JSON.parse(textOf(name)) as object);
const checkConfig = validatorFor('/belt.schema.json');

test('belt and the schema accept every template, and the schema rejects a typo', async () => {
  const check = validatorFor('belt.cluster.schema.json');
  const files = globSync('templates/clusters/*.cluster.yml');
  expect(files.length).toBeGreaterThan(3);
  for (const name of files) {
    const content = readFileSync(name, 'utf8');
    readClusterFile({ name, content }, await driverBlocks());
    expect([name, check(parse(content)), check.errors]).toEqual([name, true, null]);
    expect(check(parse(content.replace('count:', 'cuont:')))).toBe(false);
  }
});

test('the .belt.yml schema accepts every line of the examples, and describes its keys', () => {
  for (const example of [CONFIG_KEYS, readFileSync('.belt.yml.example', 'utf8')]) {
    const settings = parse(example.replaceAll(/^# \S.*$/gm, '').replaceAll(/^#/gm, '')) as object;
    expect([checkConfig(settings), checkConfig.errors]).toEqual([true, null]);
  }
  expect(JSON.parse(textOf('/belt.schema.json'))).toMatchObject({
    properties: {
      concurrency: { description: 'Number of machines to configure in parallel over SSH, 1 to 1000 (default: 50).' },
      azure: { properties: { ssh_user: { description: expect.stringContaining('Azure refuses root and admin.') } } },
      ec2: { properties: { disk_gb: { description: expect.stringContaining('Root disk') } } },
    },
  });
});

test.each([
  ['open: 80', true],
  ['allow_from: 203.0.113.7, 203.0.113.8', true],
  ['image: 18153887', true],
  ['x-mine: { anything: at all }', true],
  ['driver: digitalocean\ndigitalocean: { token: abc }', true],
  ['regoin: sgp1', false],
  ['concurrency: 5000', false],
  ['engine: podman', false],
  ['ec2: { disk: 40 }', false],
])('.belt.yml with %j', (content, isValid) => {
  expect(checkConfig(parse(content))).toBe(isValid);
});
