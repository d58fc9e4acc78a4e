import { expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../../src/cli/commands.ts';
import { definitionOf, OPERATIONS } from '../../../src/operations/run/definitions.ts';

test('every definition belongs to a command', () => {
  const names = new Set(ALL_COMMANDS.flatMap(({ path }) => [path, path.split(' ')[0]]));
  expect(Object.keys(OPERATIONS).filter((name) => !names.has(name))).toEqual([]);
});

test.each(['backup restore', 'swarm rebuild'])('%s updates the Docker context', (name) => {
  expect(definitionOf(name).movesContext).toBe(true);
});
