/**
 * Generates the JSON Schemas of `belt.cluster.yml` and `.belt.yml` from belt's valibot schemas. Descriptions of
 * configuration keys come from `config-keys.yml`.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { toJsonSchema } from '@valibot/to-json-schema';
import type { GenericSchema } from 'valibot';

import { driverBlocks } from '../drivers/registry.ts';
import { clusterFileSchema, configFileSchema } from '../src/config/file-schemas.ts';
import { TOP_LEVEL } from '../src/config/top-level-keys.ts';

const at = (file: string): string => fileURLToPath(new URL(`../${file}`, import.meta.url));
/** The output file of each schema. */
const FILES = {
  'belt.cluster.yml': { file: at('templates/clusters/belt.cluster.schema.json'), schema: clusterFileSchema },
  '.belt.yml': { file: at('templates/belt.schema.json'), schema: configFileSchema },
} as const;

/** Every configuration key, commented out, below its description. */
export const CONFIG_KEYS = readFileSync(at('scripts/config-keys.yml'), 'utf8');

type Json = Readonly<Record<string, unknown>>;

/** Checks that JSON Schema cannot express are omitted. */
function convert(schema: GenericSchema): Json {
  const {
    $schema: _draft,
    $defs: _lazy,
    ...converted
  } = toJsonSchema(schema, {
    errorMode: 'ignore',
    ignoreActions: ['metadata', 'url', 'ipv4'],
    overrideSchema: ({ valibotSchema: { type }, jsonSchema }) => {
      // A lazy schema depends on its input, so its conversion would cover only one of its forms.
      if (type === 'lazy') return {};
      if (jsonSchema.enum !== undefined) return { enum: jsonSchema.enum, default: jsonSchema.default };
      // Labels and similar maps may be written as a list of KEY=VALUE.
      const isPlainMap = type === 'record' && !(jsonSchema.additionalProperties as Json)['properties'];
      return isPlainMap ? { ...jsonSchema, type: ['object', 'array'] } : undefined;
    },
  });
  return converted;
}

/** Also allows a single value for a list, and a number for a string. */
function withShorthands(schema: Json): Json {
  if (schema['type'] === 'array') return { anyOf: [schema, { type: ['string', 'number'] }] };
  return schema['type'] === 'string' ? { ...schema, type: ['string', 'number'] } : schema;
}

/** Returns the comment above each key of the example, by `KEY` or `BLOCK.KEY`. */
export function exampleDescriptions(example: string): Map<string, string> {
  const descriptions = new Map<string, string>();
  let block = '';
  let commentLines: string[] = [];
  for (const line of example.split('\n')) {
    const [, text] = /^#(?: {2}#)? (\S.*)$/.exec(line) ?? [];
    const [, indent, key] = /^#( {2})?([a-z0-9_]+):/.exec(line) ?? [];
    if (text !== undefined) commentLines.push(text);
    else {
      if (key !== undefined && indent === undefined) block = key;
      if (key !== undefined && commentLines.length > 0)
        descriptions.set(indent === undefined ? key : `${block}.${key}`, commentLines.join(' '));
      commentLines = [];
    }
  }
  return descriptions;
}

type Properties = Readonly<Record<string, Json>>;

/** Adds descriptions and the alternative notations. `block` is the prefix of the keys. */
function withDescriptions(properties: Properties, descriptions: ReadonlyMap<string, string>, block = ''): Properties {
  return Object.fromEntries(
    Object.entries(properties).map(([key, schema]) => {
      const description = descriptions.get(block + key);
      return [key, { ...withShorthands(schema), ...(description === undefined ? {} : { description }) }];
    }),
  );
}

/** Returns the text of each schema, by its output file. */
export async function schemaTexts(): Promise<Record<string, string>> {
  const blocks = await driverBlocks();
  const descriptions = exampleDescriptions(CONFIG_KEYS);
  return Object.fromEntries(
    Object.entries(FILES).map(([title, { file, schema }]) => {
      const { properties, ...rest } = convert(schema(blocks));
      const entries = Object.entries(properties as Properties).map(([key, one]) => {
        if (Object.hasOwn(TOP_LEVEL, key)) return [key, withDescriptions({ [key]: one }, descriptions)[key]];
        const isBlock = blocks.some(({ name }) => name === key);
        return [
          key,
          isBlock
            ? { ...one, properties: withDescriptions(one['properties'] as Properties, descriptions, `${key}.`) }
            : one,
        ];
      });
      // Keys that begin with x- hold YAML anchors.
      const document = { title, ...rest, properties: Object.fromEntries(entries), patternProperties: { '^x-': {} } };
      return [file, `${JSON.stringify(document, null, 1)}\n`];
    }),
  );
}
