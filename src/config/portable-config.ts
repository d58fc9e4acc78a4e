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

/** Up to 0.8.0, a controller's configuration has some keys in a comment. Returns them as a file of their own. */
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
