/** Produces a configuration without secrets, which can safely leave this computer. Pure. */
import { stringify } from 'yaml';

import { keepSpelling } from '../input/yaml.ts';
import { configData } from './config-file.ts';
import { withoutSecrets } from './config-problem.ts';
import { editYaml } from '../input/yaml-edit.ts';
import { classOfKey } from './classes.ts';

type Block = Record<string, unknown>;
const isBlock = (value: unknown): value is Block =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const OPERATOR_COMMENT = '# For backups: ';

/** Keys that a controller must not read, but must include in its backups, as a comment without secrets. */
export const operatorComment = (keys: Block): string =>
  Object.keys(keys).length === 0 ? '' : `${OPERATOR_COMMENT}${JSON.stringify(withoutSecrets('', keys))}\n`;

/** The keys of an {@link operatorComment} in a controller's configuration, as a file of their own. */
export const operatorKeysIn = (content: string): string[] =>
  content.split('\n').flatMap((line) => (line.startsWith(OPERATOR_COMMENT) ? line.slice(OPERATOR_COMMENT.length) : []));

/** Merges the files into one without secrets. Later files override earlier ones. */
export function portableConfig(contents: readonly string[]): string {
  const all: Block = {};
  for (const content of contents) {
    const read = withoutSecrets('', configData({ name: 'config.yml', content }, keepSpelling));
    if (!isBlock(read)) continue;
    for (const [key, value] of Object.entries(read)) {
      const before = all[key];
      all[key] = isBlock(before) && isBlock(value) ? { ...before, ...value } : value;
    }
  }
  return Object.keys(all).length === 0 ? '' : stringify(all);
}

/** Sets configuration keys such as `ec2.region` in a generated file. A null value removes the key. */
export function withSettings(content: string, settings: Readonly<Record<string, { readonly value: unknown }>>): string {
  return Object.entries(settings)
    .filter(([key]) => classOfKey(key) === 'fact')
    .reduce((text, [key, { value }]) => editYaml(text, key.split('.'), value ?? undefined), content);
}
