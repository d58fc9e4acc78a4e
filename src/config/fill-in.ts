/** The placeholder that `belt init` writes for a value that only the user knows. Pure. */
import { isPair, visit } from 'yaml';

import { keyOf, readYaml } from '../input/yaml.ts';
import type { ConfigFile } from './config-file.ts';
import type { ConfigProblem } from './config-problem.ts';

export const FILL_IN = 'FILL_IN';

/** Returns one problem for each placeholder that is still in the file. */
export function unfilledValues({ name, content }: ConfigFile): ConfigProblem[] {
  if (!content.includes(FILL_IN)) return [];

  const { root, position } = readYaml(content);
  const problems: ConfigProblem[] = [];
  visit(root, {
    Scalar(_key, node, ancestors) {
      if (node.value !== FILL_IN) return;
      const key = ancestors.filter(isPair).map(keyOf).join('.');
      const { line, col } = position(node.range?.[0] ?? 0);
      problems.push({ place: `${name}:${line}:${col}`, message: `${key}: replace ${FILL_IN} with a value` });
    },
  });
  return problems;
}
