/**
 * Architecture rules that Biome cannot express (test/tidy/rules.ts), each with samples that it must catch.
 */
import { globSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import {
  BOUNDED,
  boundedWaiting,
  decidedByCode,
  honestTypes,
  layers,
  lazyDrivers,
  onlyImporters,
  printing,
  purity,
  readable,
  type Rule,
  unusedExports,
} from './tidy/rules.ts';
import { readSource } from './tidy/source.ts';
import { folderCycles } from './tidy/cycles.ts';
import { featureOrder } from './tidy/features.ts';
import { lifecyclePrimitives } from './tidy/lifecycle.ts';

const read = (path: string): string => readFileSync(path, 'utf8');
const sources = globSync('{src,drivers}/**/*.ts')
  .toSorted()
  .map((path) => readSource(path, read(path)));
const tests = globSync('{test,bench}/**/*.ts')
  .toSorted()
  .map((path) => ({ path, text: read(path) }));

const RULES: Readonly<Record<string, Rule>> = {
  'every file can be read': readable,
  'imports run downward only': layers,
  'features form no cycle': featureOrder,
  'only the lifecycle creates, joins and destroys nodes': lifecyclePrimitives,
  'a package has one importer': onlyImporters,
  'drivers are loaded when they are used': lazyDrivers,
  'what decides is pure': purity,
  'only src/ui prints': printing,
  'waiting is bounded': boundedWaiting,
  'no cast hides a type in the agent': honestTypes,
  'errors are told apart by codes': decidedByCode,
};

describe('sources', () => {
  test.each(Object.entries(RULES))('%s', (_name, rule) => {
    expect(sources.flatMap(rule)).toEqual([]);
  });

  test('what is exported is imported', () => {
    const others = [...tests.map(({ text }) => text), ...globSync('{scripts,examples}/**/*.ts').map(read)];
    const own = sources.filter(({ path }) => path !== 'src/library.ts');
    expect(unusedExports(own, others)).toEqual([]);
    expect(unusedExports([readSource('src/a.ts', 'export const lonely = 1;')], ['alone'])).toHaveLength(1);
    expect(unusedExports([readSource('src/a.ts', 'export const lonely = 1;')], ['lonely'])).toEqual([]);
  });

  test('no exemption outlives its reason', () => {
    const bare = sources.map((source) => ({ ...source, path: `src/exempt/${source.path}` }));
    const waiting = new Set(
      bare.flatMap(boundedWaiting).map((problem) => problem.slice('src/exempt/'.length, problem.indexOf(':'))),
    );
    expect(Object.keys(BOUNDED).filter((path) => !waiting.has(path))).toEqual([]);
  });
});

test('the folders of planning, swarm and workspace form no cycle', () => expect(folderCycles(sources)).toEqual([]));

describe('each rule finds what it is for', () => {
  test('a cycle through three folders', () => {
    const importing = (from, to) => readSource(`src/swarm/${from}/x.ts`, `import type { X } from '../${to}/x.ts';`);
    const chain = [importing('a', 'b'), importing('b', 'c')];
    expect(folderCycles(chain)).toEqual([]);
    expect(folderCycles([...chain, importing('c', 'a')])).toHaveLength(3);
  });

  test.each<[Rule, string, string, string | null]>([
    [featureOrder, 'src/operations/apply/a.ts', "import { x } from '../groups/b.ts';", null],
    [
      featureOrder,
      'src/operations/groups/a.ts',
      "await import('../apply/b.ts');",
      'src/operations/groups/a.ts: may not import src/operations/apply/b.ts',
    ],
    [lifecyclePrimitives, 'src/operations/lifecycle/a.ts', 'joinMachines(a);', null],
    [
      lifecyclePrimitives,
      'src/operations/nodes/a.ts',
      'joinMachines(a);',
      'src/operations/nodes/a.ts: call operations/lifecycle/ instead of joinMachines()',
    ],
    [featureOrder, 'src/operations/new/a.ts', '', 'src/operations/new/a.ts: add new to test/tidy/features.ts'],
    [
      layers,
      'src/range/a.ts',
      "import { x } from '../planning/topology/b.ts';",
      'src/range/a.ts: may not import src/planning/topology/b.ts',
    ],
    [
      layers,
      'src/range/a.ts',
      "import type { X } from '../planning/topology/b.ts';",
      'src/range/a.ts: may not import src/planning/topology/b.ts',
    ],
    [
      layers,
      'src/range/a.ts',
      "export { x } from '../planning/topology/b.ts';",
      'src/range/a.ts: may not import src/planning/topology/b.ts',
    ],
    [
      layers,
      'src/range/a.ts',
      "import {\n  x,\n} from '../planning/topology/b.ts';",
      'src/range/a.ts: may not import src/planning/topology/b.ts',
    ],
    [layers, 'src/swarm/a.ts', "const x = await import('../cli/b.ts');", 'src/swarm/a.ts: may not import src/cli/b.ts'],
    [
      layers,
      'src/swarm/a.ts',
      "import { x } from '../swarm-agent/protocol/calls.ts';\nimport { y } from '../certs/c.ts';\nimport { z } from './d.ts';",
      null,
    ],
    [
      layers,
      'src/swarm/a.ts',
      "import { x } from '../swarm-agent/store/tables.ts';",
      'src/swarm/a.ts: may not import src/swarm-agent/store/tables.ts',
    ],
    [
      layers,
      'src/swarm-agent/raft/a.ts',
      "import { x } from '../store/b.ts';",
      'src/swarm-agent/raft/a.ts: may not import src/swarm-agent/store/b.ts',
    ],
    [
      layers,
      'src/swarm-agent/store/a.ts',
      "import { x } from '../member/b.ts';",
      'src/swarm-agent/store/a.ts: may not import src/swarm-agent/member/b.ts',
    ],
    [
      layers,
      'src/swarm-agent/recovery/a.ts',
      "import type { X } from '../node/b.ts';",
      'src/swarm-agent/recovery/a.ts: may not import src/swarm-agent/node/b.ts',
    ],
    [layers, 'src/swarm-agent/node/a.ts', "import { x } from '../recovery/b.ts';", null],
    [
      layers,
      'src/swarm-agent/loose.ts',
      '',
      'src/swarm-agent/loose.ts: lies in no layer; give it one in test/tidy/rules.ts and docs/architecture.md',
    ],
    [
      layers,
      'drivers/ec2/a.ts',
      "import { x } from '../azure/b.ts';",
      'drivers/ec2/a.ts: may not import drivers/azure/b.ts',
    ],
    [
      layers,
      'drivers/ec2/a.ts',
      "import { x } from './b.ts';\nimport { y } from '../../src/provision/driver.ts';",
      null,
    ],
    [
      layers,
      'drivers/ec2/a.ts',
      "import { x } from '../../src/ssh/server.ts';",
      'drivers/ec2/a.ts: may not import src/ssh/server.ts',
    ],
    [
      layers,
      'src/elsewhere/a.ts',
      '',
      'src/elsewhere/a.ts: lies in no layer; give it one in test/tidy/rules.ts and docs/architecture.md',
    ],
    [
      onlyImporters,
      'src/swarm/a.ts',
      "import { Client } from 'ssh2';",
      'src/swarm/a.ts: ssh2 is imported in src/ssh/ only',
    ],
    [
      onlyImporters,
      'src/swarm/a.ts',
      "import asn1 from 'node-forge/lib/asn1.js';",
      'src/swarm/a.ts: node-forge/lib/asn1.js is imported in src/certs/ only',
    ],
    [onlyImporters, 'drivers/ec2/a.ts', "const sdk = await import('@aws-sdk/client-ec2');", null],
    [
      lazyDrivers,
      'src/provision/a.ts',
      "import { createDriver } from '../../drivers/ec2/driver.ts';",
      'src/provision/a.ts: drivers/ec2/driver.ts is loaded with import() or as a type only',
    ],
    [
      lazyDrivers,
      'src/provision/a.ts',
      "import type { X } from '../../drivers/ec2/driver.ts';\nconst d = () => import('../../drivers/ec2/driver.ts');",
      null,
    ],
    [
      purity,
      'src/range/a.ts',
      "import { readFileSync } from 'node:fs';",
      'src/range/a.ts: is pure and may not import node:fs',
    ],
    [
      purity,
      'src/swarm-agent/raft/a.ts',
      'const a = 1;\nconst now = Date.now();',
      'src/swarm-agent/raft/a.ts:2: is pure and may not use Date.now',
    ],
    [
      purity,
      'src/inventory/a.ts',
      '/** Words. Pure. */\nexport const x = () => Date.now();',
      'src/inventory/a.ts:2: calls itself pure and may not use Date.now',
    ],
    [
      purity,
      'src/planning/topology/a.ts',
      'export async function f() {}',
      'src/planning/topology/a.ts:1: is pure and may not use async',
    ],
    [
      purity,
      'src/planning/topology/a.ts',
      "// Date.now\nconst a = 'Date.now'; const b = `Math.random ${a} process`;",
      null,
    ],
    [purity, 'src/swarm/a.ts', 'const now = Date.now();', null],
    [printing, 'src/swarm/a.ts', "console.log('x');", 'src/swarm/a.ts:1: may not print with console.log'],
    [printing, 'src/cli/a.ts', "process.stdout.write('x');", 'src/cli/a.ts:1: may not print with process.stdout.write'],
    [printing, 'src/cli/output/a.ts', "console.log('x');", null],
    [
      boundedWaiting,
      'src/swarm/a.ts',
      'await Promise.all(nodes.map(f));',
      'src/swarm/a.ts:1: may not wait for any number of things at once: Promise.all(',
    ],
    [
      boundedWaiting,
      'src/swarm/a.ts',
      'await Promise.all([...nodes]);',
      'src/swarm/a.ts:1: may not wait for any number of things at once: Promise.all(',
    ],
    [boundedWaiting, 'src/swarm/a.ts', 'await Promise.all([f(), g()]);', null],
    [
      honestTypes,
      'src/swarm-agent/rpc/a.ts',
      'const a = 1;\nconst b = a as never;',
      'src/swarm-agent/rpc/a.ts:2: may not hide a type with as never',
    ],
    [
      honestTypes,
      'src/swarm-agent/rpc/a.ts',
      'const a = b as unknown as number;',
      'src/swarm-agent/rpc/a.ts:1: may not hide a type with as unknown as',
    ],
    [honestTypes, 'src/swarm-agent/rpc/a.ts', 'const a = b as number; // it was never as unknown', null],
    [
      decidedByCode,
      'drivers/ec2/a.ts',
      'const isGone = /gone/.test(error.message);',
      'drivers/ec2/a.ts:1: decides by a text: .test(error.message',
    ],
    [
      decidedByCode,
      'src/swarm/a.ts',
      "const isGone = message.includes('gone');",
      'src/swarm/a.ts:1: decides by a text: message.includes(',
    ],
    [decidedByCode, 'drivers/ec2/errors.ts', 'const isGone = /gone/.test(error.message);', null],
    [readable, 'src/swarm/a.ts', 'const = 1;', 'src/swarm/a.ts: '],
  ])('sample %#', (rule, path, text, problem) => {
    const problems = rule(readSource(path, text));
    if (problem === null) expect(problems).toEqual([]);
    else expect(problems.map((one) => one.slice(0, problem.length))).toEqual([problem]);
  });
});
