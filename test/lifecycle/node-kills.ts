/** The commands that bring nodes in, killed at every change. The rerun, also a colleague's, must end with whole nodes. */
import * as story from './stories/steps.ts';

const { byBob, declare, ok, setUp, wait } = story;

const CLUSTER = { managers: 3, regions: ['a', 'b', 'c'] };
/** The most changes that one of the commands makes. */
const CHANGES = 45;

const destroy = (...nodes) => [...nodes.map((node) => ({ do: 'destroy', node })), wait(40)];
const withSetup = setUp(declare({ packages: 'nfs-common' }), 'cluster config --trust', 'apply');
const customize = (node) => setUp(`swarm label ${node} rack=7`, `swarm availability drain ${node}`);

/** The node `keeps` must keep what `customize` has set. */
const COMMANDS = {
  'recover, with lost workers': {
    before: [...withSetup, ...customize('node4'), ...destroy('node4', 'node5')],
    command: 'recover',
    keeps: 'node4',
  },
  'recover, with a lost manager': {
    before: [...customize('mg1'), ...destroy('mg1')],
    command: 'recover',
    keeps: 'mg1',
  },
  'swarm join': {
    before: setUp('swarm remove node2 node3 --destroy', 'create 1gb node2 --region b', 'create 1gb node3 --region c'),
    command: 'swarm join mg0 node2 node3',
  },
  'apply, with lost workers': {
    before: [...customize('node1'), ...destroy('node1', 'node2')],
    command: 'apply',
    keeps: 'node1',
  },
};

export const NODE_EVENTS = {
  'expect-customized': async (simulation, { name }) => {
    const { stdout, output = stdout } = await simulation.step(ok('swarm nodes --json'));
    const node = JSON.parse(output).find((one) => one.name === name);
    if (node?.labels.rack !== '7' || node.availability !== 'drain')
      simulation.ledger.fail('untrue', `${name} has lost its settings: ${JSON.stringify(node)}`);
  },
};

/** Every `stride`th change. */
export function* killedAdmissions(stride) {
  for (const [name, { before, command, keeps }] of Object.entries(COMMANDS))
    for (let change = 1; change <= CHANGES; change += stride) {
      const rerun = change % 2 === 0 ? byBob(ok(command)) : ok(command);
      const steps = [
        ...before,
        { belt: command, during: { change, step: { do: 'kill' } } },
        wait(130),
        rerun,
        wait(30),
        ok('swarm status', 'Managers: 3 of 3', 'Workers: 3 of 3', '!did not finish'),
        ok('plan', 'matches'),
        ...(keeps === undefined ? [] : [{ do: 'expect-customized', name: keeps }]),
      ];
      yield [`${name}, change ${change}`, { ...CLUSTER, steps }];
    }
}
