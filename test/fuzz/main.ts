/**
 * `npm run suite -- fuzz [SECONDS_PER_PARSER] [SEED]` feeds mutated input to belt's parsers. A parser may accept the input or
 * throw a BeltError. Any other error, or a call that hangs, fails the run.
 */
import { runInNewContext } from 'node:vm';

import { isBeltError } from '../../src/errors.ts';
import { readYaml } from '../../src/input/yaml.ts';
import { scaled } from '../../src/config/cluster-file.ts';
import { readSelector } from '../../src/operations/machines/select-names.ts';
import { countNames, expandRanges } from '../../src/range/expand.ts';
import { HostConfig } from '../../src/ssh/config-text.ts';
import { readArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { encrypt } from '../../src/swarm/recovery/backup-keys.ts';
import { parseTopology } from '../../src/planning/topology/parse.ts';
import { parseDuration } from '../../src/workspace/duration.ts';
import { backupOf } from '../input/backup.ts';
import { declared, HEAD, project } from '../input/project.ts';
import * as fc from '../property.ts';

const [seconds = 5, seed = 1] = process.argv.slice(2).map(Number);
const HANG_MS = 5_000;

using fixture = project();
await fixture.belt('cluster', 'new', 'shop');
const backup = await backupOf(fixture.at('.belt/shop'), fixture.nowMs);
const open = (bytes) =>
  readArchive(bytes, 'b.age', { identities: async () => backup.identities, roots: 'own', revoked: new Set() });
const latin1 = (bytes) => Buffer.from(bytes).toString('latin1');

/** Nothing is run, included or looked up. */
const HOST = { host: 'db1', given: {}, localUser: 'u', localHost: 'h', uid: 1, home: '/h', env: {} };
const SYSTEM = {
  include: () => [],
  succeeds: () => false,
  isLocalNetwork: () => false,
  version: () => '',
  resolves: () => false,
};
const YAML = `x-a: &a {count: 1, size: 1gb, labels: [a=b]}\nprotected: yes\n${HEAD}  web:\n    <<: [*a]\n    heal: {after: 1h}\n`;

const PARSERS = {
  ranges: ['mg0,node[01:10,3]-[1:2]', (text) => [countNames(text), expandRanges([text])]],
  selectors: ['@role=worker@label:disk=ssd', readSelector],
  topologies: ['2+2+1', parseTopology],
  'topologies with a slash': ['5/3', parseTopology],
  durations: ['1.5h 30min', (text) => parseDuration(text, 'timeout')],
  ssh_config: [
    'Host db* !x\n HostName "%h.lan"\n Port=22\nMatch final host *.lan user u\n ProxyJump a,b\n User ${U}\nInclude x\n',
    (text) => {
      const { host, port, user } = new HostConfig([{ text, folder: '/h' }], { ...HOST, ...SYSTEM });
      return [host, port, user];
    },
  ],
  YAML: [YAML, readYaml],
  'cluster files': [YAML, declared],
  edits: [YAML, (text) => scaled(text, { web: '3' })],
  'encrypted backups': [latin1(backup.sealed), (text) => open(Buffer.from(text, 'latin1'))],
  'backup archives': [
    latin1(backup.archive),
    async (text) => open(await encrypt(Buffer.from(text, 'latin1'), backup.recipients)),
  ],
};

const chunk = fc.oneof(fc.constantFrom(...'[]{}:,*?&!@=/+-%"\'#\n 019'), fc.string({ unit: 'binary', maxLength: 4 }));
const mutation = fc.tuple(fc.nat(), fc.nat(3), chunk, fc.constantFrom(0, 1, 1, 1, 2, 30, 5_000));
const mutated = (sample) =>
  fc.array(mutation, { minLength: 1, maxLength: 4 }).map((all) =>
    all.reduce((text, [where, removed, insert, copies]) => {
      const at = where % (text.length + 1);
      return text.slice(0, at) + insert.repeat(copies) + text.slice(at + removed);
    }, sample),
  );

for (const [name, [sample, parser]] of Object.entries(PARSERS)) {
  const check = async (text) => {
    try {
      // The timeout of a script also interrupts a synchronous loop.
      await runInNewContext('run()', { run: () => parser(text) }, { timeout: HANG_MS });
    } catch (error) {
      if (!isBeltError(error)) throw error;
    }
  };
  const limits = { numRuns: 1e6, plugins: [fc.interruptAfterTimeLimit(seconds * 1_000), fc.timeout(HANG_MS)] };
  try {
    await fc.assert(fc.property(mutated(sample), check), { seed, ...limits });
    console.log(`${name}: ok`);
  } catch (error) {
    console.log(`${name}: FAILED`, error.message.slice(0, 500), error.cause);
    process.exitCode = 1;
  }
}
