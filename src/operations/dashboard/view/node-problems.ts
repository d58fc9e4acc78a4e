/** The problems that many nodes can have at once. Each node's has its own ID, and the page shows one row for all. Pure. */
import { cmd } from '../../../errors.ts';
import { type Command, formatCommand, RECOVER } from '../../../hint.ts';
import { compressNames } from '../../../range/compress.ts';
import { counted } from '../../../range/counted.ts';
import type { Problem } from '../model.ts';

/** Only the dashboard follows the nodes' memory. It reports a node from this percentage. */
export const MEMORY_FULL = 95;
/** A longer range is counted in a title. */
const RANGE_MAX = 40;

interface Nodes {
  readonly range: string;
  readonly count: number;
  /** The range, or a count. */
  readonly label: string;
}

interface Kind {
  readonly scope: string;
  readonly describe: (nodes: Nodes) => readonly [title: string, commands: readonly Command[]];
}

function unreachable(noun: string): Kind {
  return {
    scope: 'node',
    describe({ range, count, label }) {
      const who = label === range ? `${noun}${count > 1 ? 's' : ''} ${range}` : counted(count, noun.toLowerCase());
      return [`${who} ${count > 1 ? 'are' : 'is'} unreachable`, [RECOVER, cmd`belt doctor`]];
    },
  };
}

const KINDS = {
  manager: unreachable('Manager'),
  worker: unreachable('Worker'),
  machine: unreachable('Machine'),
  engine: {
    scope: 'engine',
    describe: ({ range, label }) => [`Docker Engine is down on ${label}`, [cmd`belt logs --unit engine ${range}`]],
  },
  memory: {
    scope: 'memory',
    describe: ({ range, label }) => [`Memory is over ${MEMORY_FULL}% full on ${label}`, [cmd`belt top tasks ${range}`]],
  },
} as const satisfies Record<string, Kind>;

/** A problem before the page's rows are merged. */
export interface OwnProblem extends Problem {
  /** Problems of the same kind share a row. */
  readonly kind?: keyof typeof KINDS;
}

function aboutNodes(kind: keyof typeof KINDS, names: readonly string[], detail: string | null): Problem {
  const { scope, describe } = KINDS[kind];
  const [name = ''] = names;
  const isOne = names.length === 1;
  const range = isOne ? name : compressNames(names);
  const isShort = isOne || range.length <= RANGE_MAX;

  const [title, commands] = describe({
    range,
    count: names.length,
    label: isShort ? range : counted(names.length, 'node'),
  });
  return {
    id: isOne ? `${scope}/${name}` : `nodes/${kind}`,
    severity: 'warning',
    title,
    detail: detail ?? (isShort ? null : range.slice(0, 300)),
    commands: commands.map(formatCommand),
    subject: isOne ? { kind: 'node', name } : null,
    nodes: names,
  };
}

export const nodeProblem = (kind: keyof typeof KINDS, name: string, detail: string | null = null): OwnProblem => ({
  ...aboutNodes(kind, [name], detail),
  kind,
});

/** Replaces the problems of each kind with one, at the place of the first. */
export function mergeNodes(problems: readonly OwnProblem[]): Problem[] {
  return [...Map.groupBy(problems, ({ id, kind }) => kind ?? `/${id}`).values()].map((same) => {
    const { kind, ...first } = same[0] as OwnProblem;
    if (kind === undefined) return first;

    const names = same.flatMap(({ nodes }) => nodes);
    return aboutNodes(kind, names, first.detail);
  });
}
