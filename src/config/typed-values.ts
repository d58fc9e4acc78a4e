/** Converts YAML to the types that a schema expects, so that `yes` can be a boolean and `1.10` can be text. */
import * as v from 'valibot';
import { isMap, isScalar, isSeq, type Pair, type YAMLSeq } from 'yaml';

import { booleanOf, splitList } from '../input/spellings.ts';
import { keyOf, textOf, toData } from '../input/yaml.ts';

/** The fields of valibot's schemas that describe their structure. */
interface Shape extends v.GenericSchema {
  readonly wrapped?: Shape;
  readonly item?: Shape;
  readonly value?: Shape;
  readonly entries?: Readonly<Record<string, Shape>>;
  readonly options?: readonly Shape[];
  readonly getter?: (input: unknown) => Shape;
}

/**
 * Whether a key counts as omitted. Terraform writes `null` for an attribute that is not set. A key without any value is
 * more likely a mistake, and is still reported.
 */
export function isUnset(schema: v.GenericSchema | undefined, node: unknown): boolean {
  return schema !== undefined && isScalar(node) && node.value === null && node.source === 'null' && !v.is(schema, null);
}

/** A whole group that is `null` is still reported, because omitting it would destroy its machines. */
function isOmitted({ entries = {}, value }: Shape, pair: Pair): boolean {
  const key = keyOf(pair);
  if (!Object.hasOwn(entries, key)) return value !== undefined && v.is(value, 'text') && isUnset(value, pair.value);
  // Terraform lists no names for a group with a count of 0.
  if (key === 'names' && isSeq(pair.value)) return pair.value.items.length === 0;
  return isUnset(entries[key], pair.value);
}

/** Returns the plain data where no spelling fits, so that the schema reports the mistake. `key` is the node's key. */
export function typedValue(schema: Shape, node: unknown, key: string): unknown {
  const inner = schema.wrapped ?? schema.getter?.(toData(node));
  if (inner !== undefined) return typedValue(inner, node, key);
  if (schema.type === 'union') return unionValue(schema, node);
  if (isSeq(node)) return listValue(schema, node, key);
  if (isMap(node)) {
    // daemon.json takes labels as a list, and Compose files take both forms.
    if (schema.type === 'array' && key === 'labels' && node.items.every(({ value }) => isScalar(value)))
      return node.items.map((pair) => `${keyOf(pair)}=${textOf(pair.value)}`);
    const entries = node.items
      .filter((pair) => !isOmitted(schema, pair))
      .map((pair) => {
        const name = keyOf(pair);
        const child = Object.hasOwn(schema.entries ?? {}, name) ? schema.entries?.[name] : schema.value;
        return [name, child === undefined ? toData(pair.value) : typedValue(child, pair.value, name)];
      });
    return Object.fromEntries(entries);
  }
  const value = toData(node);
  return value === null ? null : scalarValue(schema, value, textOf(node) ?? '', key);
}

function scalarValue(schema: Shape, value: unknown, text: string, key: string): unknown {
  const { type, item } = schema;
  // `ssh_proxy: false` does not name a host. Items and label values have no key, and may be any text.
  if (type === 'string' && typeof value === 'boolean' && key !== '') return value;
  if (type === 'string') return key === 'region' ? splitList(text).join() : text;
  if (type === 'boolean' || type === 'literal') return booleanOf(text) ?? value;
  if (type === 'number') return /^(0|[1-9]\d*)(\.\d+)?$/.test(text) ? Number(text) : value;
  if (item === undefined) return value;
  const whole = scalarValue(item, value, text, '');
  const parts = splitList(text);
  // An item may contain a comma itself, as the comment of an SSH key does.
  return parts.length === 1 || v.is(item, whole) ? [whole] : parts.map((part) => scalarValue(item, part, part, ''));
}

function listValue({ type, item, value }: Shape, list: YAMLSeq, key: string): unknown {
  if (item !== undefined) return list.items.map((one) => typedValue(item, one, ''));
  const texts = list.items.map(textOf);
  const isFlat = texts.every((text) => text !== undefined);
  if (type === 'string' && (key === 'region' || key === 'names') && isFlat) return texts.join();
  if (value === undefined || value.entries !== undefined) return toData(list);
  // A list would pass as a record with the keys 0, 1, 2.
  if (!isFlat) return 'a list with nested items';
  const entries = texts.map((text) => {
    const [name = '', ...rest] = text.split('=');
    return [name, scalarValue(value, rest.join('='), rest.join('='), name)];
  });
  return Object.fromEntries(entries);
}

function unionValue(schema: Shape, node: unknown): unknown {
  const data = toData(node);
  const isAsTyped = typeof data !== 'number' && String(data) === textOf(node);
  const candidates = (schema.options ?? []).map((option) => typedValue(option, node, ''));
  return [...(isAsTyped ? [data] : []), ...candidates].find((one) => v.is(schema, one)) ?? data;
}
