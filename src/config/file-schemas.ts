/** The complete schema of each configuration file, used to generate the published JSON Schemas. */
import * as v from 'valibot';

import { CLUSTER_KEYS } from './cluster-file.ts';
import { isSecretKey } from './config-problem.ts';
import { type DriverBlock, TOP_LEVEL } from './top-level-keys.ts';

type Entries = Readonly<Record<string, v.GenericSchema>>;

/** Makes every key optional. */
function allOptional(entries: Entries): Record<string, v.GenericSchema> {
  return Object.fromEntries(Object.entries(entries).map(([key, schema]) => [key, v.optional(schema)]));
}

const withoutSecrets = (entries: Entries): Entries =>
  Object.fromEntries(Object.entries(entries).filter(([key]) => !isSecretKey(key)));

function blocksOf(blocks: readonly DriverBlock[], select: (entries: Entries) => Entries) {
  return Object.fromEntries(
    blocks.map(({ name, schema }) => [
      name,
      v.optional(v.strictObject(allOptional(select(schema.entries as Entries)))),
    ]),
  );
}

/** `belt.cluster.yml`, which has no secrets. */
export function clusterFileSchema(blocks: readonly DriverBlock[]): v.GenericSchema {
  const { groups, ...others } = CLUSTER_KEYS;
  return v.strictObject({
    ...allOptional(others),
    groups,
    ...allOptional(TOP_LEVEL),
    ...blocksOf(blocks, withoutSecrets),
  });
}

/** `.belt.yml`, and a cluster's own `config.yml`. */
export function configFileSchema(blocks: readonly DriverBlock[]): v.GenericSchema {
  return v.strictObject({ ...allOptional(TOP_LEVEL), ...blocksOf(blocks, (entries) => entries) });
}
