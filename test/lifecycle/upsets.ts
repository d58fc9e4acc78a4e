/** `--upsets STRIDE`: each request of a command to Docker loses its answer, or meets 3 s without a leader. */
import { clock } from './runtime/clock.ts';
import { begin } from './simulation.ts';
import { CREATE, DEPLOY, edit, ok, setUp, start, WRITE, wait } from './stories/steps.ts';

const UPDATED = [start('db'), edit('db', { version: 2 })];

/** The history before each command. Every command must succeed, and keep the ledger's rules. */
const UPSET_COMMANDS = {
  'first deployment': [[edit('db'), edit('wiki')], DEPLOY],
  update: [UPDATED, DEPLOY],
  rollback: [[UPDATED, setUp(DEPLOY)], 'stack rollback shop --healthy-for 2s'],
  'stack rm': [start('db'), 'stack rm shop'],
  'service restart': [start('db'), 'service restart shop_db'],
  'volume move': [start('db'), 'volume move shop_data node3'],
  backup: [start('db'), CREATE],
  'volume restore': [
    [start('db'), setUp(CREATE, WRITE, wait(15))],
    'backup restore latest --from @bucket --volume shop_data --overwrite',
  ],
  drain: [start('db'), 'swarm drain node2'],
  promote: [start('db'), 'swarm promote node2 node3'],
  remove: [start('db'), 'swarm remove node3 --destroy'],
  status: [start('db'), 'swarm status'],
};

/** Calls `onResult` with a name and the simulation after each disturbed run. */
export async function upsetEachRequest({ stride, only, onResult }) {
  for (const [name, [before, command]] of Object.entries(UPSET_COMMANDS).filter(([name]) => name.includes(only))) {
    const original = await begin();
    for (const step of before.flat(3)) await clock.run(original.step(step));
    const copy = await original.snapshot();

    for (const kind of ['lost answer', 'election'])
      for (let skips = kind === 'election' ? stride >> 1 : 0; ; skips += stride) {
        const simulation = copy();
        const upset = { kind, skips };
        simulation.world.state.upset = upset;
        await clock.run(simulation.step(ok(command)));
        onResult([name, `${kind} at request ${skips + 1} (${upset.request ?? 'none'})`], simulation);
        if (upset.request === undefined) break;
      }
  }
}
