import * as fc from '../../property.ts';
import { describe, expect, test } from 'vitest';

import type { EngineNode } from '../../../src/swarm-agent/engine/engine.ts';
import { type EngineAction, type BeltNode, decide, type View } from '../../../src/swarm-agent/engine/reconcile.ts';
import type { Agreed } from '../../../src/swarm-agent/store/engine-settings.ts';
import { placeLabels } from '../../../src/swarm-agent/engine/place-labels.ts';
import { mayDemote } from '../../../src/planning/engines/members.ts';

const PLACE = { 'belt.driver': 'docker', 'belt.datacenter': 'docker:x', 'belt.region': 'x', 'belt.size': '1gb' };

function belt(name: string, over: Partial<BeltNode> = {}): BeltNode {
  return {
    id: `b-${name}`,
    name,
    role: 'worker',
    availability: 'active',
    labels: {},
    driver: 'docker',
    datacenter: 'docker:x',
    region: 'x',
    size: '1gb',
    engine: 'docker',
    dockerId: `d-${name}`,
    ready: true,
    ...over,
  };
}

function engine(name: string, over: Partial<EngineNode> = {}): EngineNode {
  return {
    id: `d-${name}`,
    hostname: name,
    address: '',
    role: 'worker',
    availability: 'active',
    state: 'ready',
    labels: PLACE,
    reachability: null,
    version: '',
    ...over,
  };
}

const manager = (name: string, over: Partial<EngineNode> = {}): EngineNode =>
  engine(name, { role: 'manager', reachability: 'reachable', ...over });
const agreed = (name: string, over: Partial<Agreed> = {}): Agreed => ({
  dockerId: `d-${name}`,
  role: 'worker',
  availability: 'active',
  labels: {},
  ...over,
});
const view = (
  nodes: BeltNode[],
  docker: EngineNode[],
  known: Record<string, Agreed> = {},
  abandoned: string[] = [],
): View => ({
  nodes,
  docker,
  agreed: new Map(Object.entries(known)),
  abandoned: new Set(abandoned),
  steppingDown: new Set(),
  byHand: new Set(),
});
const threeManagers = [manager('m1', { reachability: 'leader' }), manager('m2'), manager('m3')];
const threeBelts = ['m1', 'm2', 'm3'].map((name) => belt(name, { role: 'manager' }));
const threeAgreed = Object.fromEntries(
  ['m1', 'm2', 'm3'].map((name) => [`b-${name}`, agreed(name, { role: 'manager' })]),
);

const ghost = engine('g', { hostname: '', state: 'unknown', labels: {} });
const withLeftoverMember = (role) =>
  view([...threeBelts, belt('n', { role })], [...threeManagers, engine('n', { reachability: 'unreachable' })], {
    ...threeAgreed,
    'b-n': agreed('n'),
  });

/** What an engine has on its disk. */
const holding = (nodeId, advertise, hasLog = false) => ({
  api: 'timeout',
  info: null,
  stored: { nodeId, advertise, hasLog },
});
const withFacts = threeBelts.map((node, at) => ({ ...node, facts: holding(node.dockerId, `10.0.0.${at + 1}`, true) }));
const WITH_LOG = holding('d-n', '10.0.0.9', true);

/** Docker lists m3 as down, and has not finished promoting n. */
const duringPromotion = (m3, n = {}, facts = holding('d-n', '10.0.0.9')) =>
  view(
    [...withFacts, belt('n', { role: 'manager', facts })],
    [
      ...threeManagers.slice(0, 2),
      manager('m3', { state: 'down', ...m3 }),
      manager('n', { address: '10.0.0.9', reachability: null, ...n }),
    ],
    { ...threeAgreed, 'b-n': agreed('n', { role: n.state === 'down' ? 'manager' : 'worker' }) },
  );

const cases: [string, View, EngineAction[], (string | RegExp)[]][] = [
  ['a node that is only just joining is no news', view([], [ghost]), [], []],
  [
    "reports a worker that remains in Docker's Raft",
    withLeftoverMember('worker'),
    [],
    [/Stop Docker there.*docker node promote \S+ && .* node demote \S+ && belt bootstrap n$/],
  ],
  [
    "promotes a worker that remains in Docker's Raft",
    withLeftoverMember('manager'),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { role: 'manager' } }],
    [],
  ],
  [
    'reports a manager whose Raft member answers from the new manager',
    duringPromotion({ address: '10.0.0.9' }, {}, WITH_LOG),
    [],
    [/belt swarm demote m3 && belt swarm promote m3$/],
  ],
  [
    'reports a new manager that connects under the node ID of another',
    duringPromotion({ state: 'ready' }, { state: 'down' }, holding('d-m3', '10.0.0.9')),
    [],
    [/demote m3 && belt swarm replace n n && belt swarm promote m3$/],
  ],
  [
    'reports a new manager that crashes as the Raft member of another',
    duringPromotion({ address: '10.0.0.9', reachability: 'unreachable' }, { state: 'down' }, WITH_LOG),
    [],
    [/^Docker mistakes n for m3/],
  ],
  [
    "reports a demoted node that has a manager's ID",
    view(
      [...threeBelts, belt('n', { facts: holding('d-m3', '10.0.0.9') })],
      [...threeManagers, engine('n', { address: '10.0.0.9', state: 'down' })],
      { ...threeAgreed, 'b-n': agreed('n') },
    ),
    [],
    [/demote m3 && belt swarm replace n n && belt swarm promote m3$/],
  ],
  [
    'managers behind one NAT are not mistaken for each other',
    duringPromotion({ state: 'ready', hostname: 'n', address: '10.0.0.9' }, { state: 'down' }),
    [],
    [],
  ],
  [
    'managers with one hostname are not mistaken for each other',
    duringPromotion({ state: 'ready', hostname: 'n' }, { state: 'down' }),
    [],
    [],
  ],
  ['a manager that is down at its own address is not displaced', duringPromotion({ address: '10.0.0.3' }), [], []],
  [
    'a dead manager whose address was reused is not displaced',
    duringPromotion({ address: '10.0.0.9', reachability: 'unreachable' }),
    [],
    [],
  ],
  [
    'a former identity leaves Raft before its successor is promoted',
    view(threeBelts, [...threeManagers.slice(0, 2), manager('old', { hostname: 'm3' }), engine('m3')], {
      ...threeAgreed,
      'b-m3': agreed('old', { role: 'manager' }),
    }),
    [{ do: 'engine', node: 'b-m3', dockerId: 'd-old', change: { role: 'worker' } }],
    [],
  ],
  ['one that never came goes', view([], [ghost], {}, ['d-g']), [{ do: 'drop', dockerId: 'd-g' }], []],
  [
    'what an engine was before it joined anew waits until Docker sees it gone',
    view([], [engine('f')], {}, ['d-f']),
    [],
    [],
  ],
  [
    'a manager that left without a word is demoted before it goes',
    view([], [...threeManagers, manager('f', { state: 'down', reachability: 'unreachable' })], {}, ['d-f']),
    [{ do: 'engine', node: '', dockerId: 'd-f', change: { role: 'worker' } }],
    [/m1/, /m2/, /m3/],
  ],
  ['and goes then', view([], [engine('f', { state: 'down' })], {}, ['d-f']), [{ do: 'drop', dockerId: 'd-f' }], []],
  [
    'a node that just joined, drained, is labelled and activated by one change',
    view([belt('n')], [engine('n', { availability: 'drain', labels: {} })]),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { labels: PLACE, availability: 'active' } }],
    [],
  ],
  [
    'one that has its labels is activated',
    view([belt('n')], [engine('n', { availability: 'drain' })]),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { availability: 'active' } }],
    [],
  ],
  ['then agreed on', view([belt('n')], [engine('n')]), [{ do: 'agree', node: 'b-n', agreed: agreed('n') }], []],
  ['then left alone', view([belt('n')], [engine('n')], { 'b-n': agreed('n') }), [], []],
  [
    'a node that joined to be a manager is promoted when its agent answers',
    view([belt('n', { role: 'manager' })], [engine('n')]),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { role: 'manager' } }],
    [],
  ],
  ['and not before', view([belt('n', { role: 'manager', ready: false })], [engine('n')]), [], []],
  [
    'belt’s labels go to Docker',
    view([belt('n', { labels: { disk: 'ssd' } })], [engine('n')], { 'b-n': agreed('n') }),
    [
      { do: 'engine', node: 'b-n', dockerId: 'd-n', change: { labels: { ...PLACE, disk: 'ssd' } } },
      { do: 'agree', node: 'b-n', agreed: agreed('n', { labels: { disk: 'ssd' } }) },
    ],
    [],
  ],
  [
    'labels set with docker are adopted',
    view([belt('n')], [engine('n', { labels: { ...PLACE, disk: 'ssd' } })], { 'b-n': agreed('n') }),
    [
      { do: 'adopt', node: 'b-n', labels: { disk: 'ssd' } },
      { do: 'agree', node: 'b-n', agreed: agreed('n', { labels: { disk: 'ssd' } }) },
    ],
    [],
  ],
  [
    'at first sight both sides’ labels are kept',
    view([belt('n', { labels: { a: '1' } })], [engine('n', { labels: { b: '2', a: '0' } })]),
    [
      { do: 'engine', node: 'b-n', dockerId: 'd-n', change: { labels: { ...PLACE, a: '1', b: '2' } } },
      { do: 'adopt', node: 'b-n', labels: { a: '1', b: '2' } },
    ],
    [],
  ],
  [
    'a place label that somebody changed is put right',
    view([belt('n')], [engine('n', { labels: { ...PLACE, 'belt.region': 'y' } })], { 'b-n': agreed('n') }),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { labels: PLACE } }],
    [],
  ],
  [
    'drained with docker: adopted',
    view([belt('n')], [engine('n', { availability: 'drain' })], { 'b-n': agreed('n') }),
    [
      { do: 'adopt', node: 'b-n', availability: 'drain' },
      { do: 'agree', node: 'b-n', agreed: agreed('n', { availability: 'drain' }) },
    ],
    [],
  ],
  [
    'drained with belt: carried out',
    view([belt('n', { availability: 'drain' })], [engine('n')], { 'b-n': agreed('n') }),
    [
      { do: 'engine', node: 'b-n', dockerId: 'd-n', change: { availability: 'drain' } },
      { do: 'agree', node: 'b-n', agreed: agreed('n', { availability: 'drain' }) },
    ],
    [],
  ],
  [
    'promoted with docker: the operator is asked, for Docker gives nobody the keys of the cluster',
    view([...threeBelts, belt('n')], [...threeManagers, manager('n')], { ...threeAgreed, 'b-n': agreed('n') }),
    [],
    [/n was promoted with docker.*belt swarm promote n/],
  ],
  [
    'a manager in Docker at first sight, of no swarm made by hand: the operator is asked',
    view([...threeBelts, belt('n')], [...threeManagers, manager('n')], threeAgreed),
    [],
    [/belt swarm promote n/],
  ],
  [
    'a manager of a swarm made by hand that was made a worker since, and one again with docker: the operator is asked',
    {
      ...view([...threeBelts, belt('n')], [...threeManagers, manager('n')], { ...threeAgreed, 'b-n': agreed('n') }),
      byHand: new Set(['d-n']),
    },
    [],
    [/belt swarm promote n/],
  ],
  [
    'demoted with docker: adopted with a warning',
    view(threeBelts, [manager('m1', { reachability: 'leader' }), manager('m2'), engine('m3')], threeAgreed),
    [{ do: 'adopt', node: 'b-m3', role: 'worker' }],
    [/m3 was demoted with docker/],
  ],
  [
    'managers of a swarm made by hand are adopted',
    {
      ...view(
        [belt('m1', { role: 'manager' }), belt('m2')],
        [manager('m1', { reachability: 'leader' }), manager('m2')],
      ),
      byHand: new Set(['d-m2']),
    },
    [
      { do: 'agree', node: 'b-m1', agreed: agreed('m1', { role: 'manager' }) },
      { do: 'adopt', node: 'b-m2', role: 'manager' },
    ],
    [],
  ],
  [
    'demoted with belt: Docker follows',
    view([...threeBelts.slice(0, 2), belt('m3')], threeManagers, threeAgreed),
    [{ do: 'engine', node: 'b-m3', dockerId: 'd-m3', change: { role: 'worker' } }],
    [],
  ],
  [
    'a demotion that is on its way is waited for',
    view(
      [...threeBelts.slice(0, 2), belt('m3')],
      [...threeManagers.slice(0, 2), manager('m3', { role: 'worker' })],
      threeAgreed,
    ),
    [],
    [],
  ],
  [
    'one role at a time: nothing else starts while one is on its way',
    view(
      [threeBelts[0]!, belt('m2'), belt('m3')],
      [threeManagers[0]!, manager('m2', { role: 'worker' }), manager('m3')],
      threeAgreed,
    ),
    [],
    [],
  ],
  [
    'promotions come before demotions',
    view([...threeBelts.slice(1), belt('m1'), belt('n', { role: 'manager' })], [...threeManagers, engine('n')], {
      ...threeAgreed,
      'b-n': agreed('n'),
    }),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { role: 'manager' } }],
    [],
  ],
  [
    'the leader is demoted last',
    view([belt('m1'), belt('m2'), threeBelts[2]!], threeManagers, threeAgreed),
    [{ do: 'engine', node: 'b-m2', dockerId: 'd-m2', change: { role: 'worker' } }],
    [],
  ],
  [
    'a demotion that would cost the quorum is not asked for',
    view(
      [threeBelts[0]!, threeBelts[1]!, belt('m3')],
      [threeManagers[0]!, manager('m2', { reachability: 'unreachable' }), threeManagers[2]!],
      threeAgreed,
    ),
    [],
    [/m3 remains a Swarm manager/],
  ],
  [
    'a removed worker is removed from Docker',
    view([], [engine('n')], { 'b-n': agreed('n') }),
    [{ do: 'remove', node: 'b-n', dockerId: 'd-n' }],
    [],
  ],
  [
    'a removed manager is demoted first',
    view(
      threeBelts.slice(0, 2),
      [...threeManagers.slice(0, 2), manager('m3', { reachability: 'unreachable' })],
      threeAgreed,
    ),
    [{ do: 'engine', node: 'b-m3', dockerId: 'd-m3', change: { role: 'worker' } }],
    [],
  ],
  [
    'and removed when the list shows a worker',
    view(threeBelts.slice(0, 2), [...threeManagers.slice(0, 2), engine('m3', { state: 'down' })], threeAgreed),
    [{ do: 'remove', node: 'b-m3', dockerId: 'd-m3' }],
    [],
  ],
  [
    'what is agreed on goes when Docker’s node is gone already',
    view([], [], { 'b-n': agreed('n') }),
    [{ do: 'remove', node: 'b-n', dockerId: 'd-n' }],
    [],
  ],
  [
    'a node removed with docker is forgotten, so that it joins again',
    view([belt('n')], [], { 'b-n': agreed('n') }),
    [{ do: 'forget', node: 'b-n', dockerId: 'd-n' }],
    [/n was removed from the swarm/],
  ],
  [
    'a node that joined anew: its former Docker node goes',
    view([belt('n')], [engine('n'), engine('old', { state: 'down' })], { 'b-n': agreed('old') }),
    [
      { do: 'drop', dockerId: 'd-old' },
      { do: 'agree', node: 'b-n', agreed: agreed('n') },
    ],
    [],
  ],
  [
    'a manager that is down is not waited for as if it were being promoted',
    view(
      [...threeBelts, belt('n', { role: 'manager' })],
      [...threeManagers, engine('gone', { role: 'manager', state: 'down' }), engine('n')],
      threeAgreed,
    ),
    [{ do: 'engine', node: 'b-n', dockerId: 'd-n', change: { role: 'manager' } }],
    [/gone/],
  ],
  [
    'a promotion is not done while Docker’s leader has not reached the new manager',
    view([belt('n', { role: 'manager' })], [manager('n', { reachability: 'unreachable' })], { 'b-n': agreed('n') }),
    [],
    [],
  ],
  [
    'nor is the join of a manager',
    view([belt('n', { role: 'manager' })], [manager('n', { reachability: 'unreachable' })]),
    [],
    [],
  ],
  [
    'it is done when it has',
    view([belt('n', { role: 'manager' })], [manager('n')], { 'b-n': agreed('n') }),
    [{ do: 'agree', node: 'b-n', agreed: agreed('n', { role: 'manager' }) }],
    [],
  ],
  [
    'a ghost is named',
    view([], [engine('g', { state: 'down' })]),
    [],
    ['g (d-g) is in the swarm but is not managed by belt, and its state is down. To remove it, run: belt doctor --fix'],
  ],
  ['a node without an engine is nobody’s business', view([belt('n', { engine: 'none', dockerId: null })], []), [], []],
];

describe('decide', () => {
  test.each(cases)('%s', (_name, given, actions, warnings) => {
    const decision = decide(given);
    expect(decision.actions).toEqual(actions);
    expect(decision.warnings).toHaveLength(warnings.length);
    warnings.forEach((warning, index) => expect(decision.warnings[index].message).toMatch(warning));
  });

  test('a node that is drained and activated again before the next look is active', () => {
    const drained = decide(view([belt('n', { availability: 'drain' })], [engine('n')], { 'b-n': agreed('n') }));
    const known = drained.actions.flatMap((action) => (action.do === 'agree' ? [[action.node, action.agreed]] : []));
    const now = view([belt('n')], [engine('n', { availability: 'drain' })], {
      'b-n': agreed('n'),
      ...(Object.fromEntries(known) as Record<string, Agreed>),
    });
    expect(decide(now).actions[0]).toMatchObject({ do: 'engine', change: { availability: 'active' } });
  });
});

/**
 * A swarm that carries roles out late: a change of the spec shows in the member list a step afterwards, as swarmkit's
 * role manager does.
 */
class World {
  beltNodes: BeltNode[];
  docker: EngineNode[];
  agreed = new Map<string, Agreed>();

  constructor(beltNodes: BeltNode[], docker: EngineNode[]) {
    this.beltNodes = beltNodes;
    this.docker = docker;
  }

  settle(): void {
    this.docker = this.docker.map((node) =>
      node.role === 'manager'
        ? { ...node, reachability: node.reachability ?? 'reachable' }
        : { ...node, reachability: null },
    );
    const leader =
      this.docker.find((node) => node.reachability === 'leader') ??
      this.docker.find((node) => node.reachability !== null);
    this.docker = this.docker.map((node) => (node === leader ? { ...node, reachability: 'leader' } : node));
  }

  /** Does all actions; returns how many roles were changed in Docker. */
  act(actions: readonly EngineAction[]): number {
    let roles = 0;
    for (const action of actions) {
      if (action.do === 'engine') {
        if (action.change.role !== undefined) roles += 1;
        if (action.change.role === 'worker')
          expect(mayDemote(this.docker.find((node) => node.id === action.dockerId)!, this.docker)).toBe(true);
        this.docker = this.docker.map((node) =>
          node.id === action.dockerId ? ({ ...node, ...action.change } as EngineNode) : node,
        );
      } else if (action.do === 'adopt') {
        const { do: _do, node: id, ...change } = action;
        this.beltNodes = this.beltNodes.map((node) => (node.id === id ? { ...node, ...change } : node));
      } else if (action.do === 'agree') this.agreed.set(action.node, action.agreed);
      else if (action.do === 'forget') this.beltNodes = this.beltNodes.filter((node) => node.id !== action.node);
      else if (action.do === 'drop') this.docker = this.docker.filter((node) => node.id !== action.dockerId);
      else {
        this.docker = this.docker.filter((node) => node.id !== action.dockerId);
        this.agreed.delete(action.node);
      }
    }
    return roles;
  }

  run(): void {
    for (let step = 0; step < 100; step += 1) {
      const { actions } = decide({
        nodes: this.beltNodes,
        docker: this.docker,
        agreed: this.agreed,
        abandoned: new Set(),
        steppingDown: new Set(),
        byHand: new Set(),
      });
      if (
        actions.length === 0 &&
        !this.docker.some((node) => (node.role === 'manager') !== (node.reachability !== null))
      )
        return;
      expect(this.act(actions)).toBeLessThanOrEqual(1);
      this.settle();
    }
    throw new Error(
      `it never settles: ${JSON.stringify(decide({ nodes: this.beltNodes, docker: this.docker, agreed: this.agreed, abandoned: new Set(), steppingDown: new Set(), byHand: new Set() }))}`,
    );
  }
}

describe('over time', () => {
  const names = ['m', 'a', 'b', 'c', 'd', 'e'];
  const role = fc.constantFrom<'manager' | 'worker'>('manager', 'worker');
  const labels = fc.dictionary(fc.constantFrom('x', 'y'), fc.constantFrom('1', '2'));
  const availability = fc.constantFrom<'active' | 'pause' | 'drain'>('active', 'pause', 'drain');
  const wishes = fc.array(fc.record({ role, labels, availability }), {
    minLength: names.length,
    maxLength: names.length,
  });

  test('whatever belt wants, and whatever is then changed on either side, both sides end up the same', async () => {
    await fc.assert(
      fc.property(
        wishes,
        wishes,
        fc.array(fc.constantFrom('belt', 'docker', 'remove', 'none'), { minLength: 5, maxLength: 5 }),
        (first, second, sides) => {
          const world = new World(
            names.map((name, index) => belt(name, index === 0 ? { role: 'manager' } : first[index])),
            names.map((name, index) =>
              index === 0
                ? manager(name, { reachability: 'leader' })
                : engine(name, { availability: 'drain', labels: {} }),
            ),
          );
          world.run();
          expect(world.docker.map((node) => node.role)).toEqual(world.beltNodes.map((node) => node.role));
          const removed = new Set<string>();
          sides.forEach((side, index) => {
            const at = index + 1;
            const wish = second[at]!;
            if (side === 'belt')
              world.beltNodes = world.beltNodes.map((node) => (node.name === names[at] ? { ...node, ...wish } : node));
            if (side === 'docker')
              world.docker = world.docker.map((node) =>
                node.hostname === names[at] ? { ...node, ...wish, labels: { ...wish.labels, ...PLACE } } : node,
              );
            if (side === 'remove') {
              removed.add(`b-${names[at]}`);
              world.beltNodes = world.beltNodes.filter((node) => node.name !== names[at]);
            }
            world.settle();
          });
          world.run();
          // Who was made a manager with docker waits for the operator's word.
          world.beltNodes = world.beltNodes.map((node) => {
            const at = names.indexOf(node.name) - 1;
            return sides[at] === 'docker' ? { ...node, role: second[at + 1]!.role } : node;
          });
          world.run();
          const expected = world.beltNodes.map((node) => [
            node.name,
            node.role,
            node.availability,
            { ...node.labels, ...placeLabels(node) },
          ]);
          expect(world.docker.map((node) => [node.hostname, node.role, node.availability, node.labels])).toEqual(
            expected,
          );
          expect([...world.agreed.keys()].some((id) => removed.has(id))).toBe(false);
          sides.forEach((side, index) => {
            const node = world.beltNodes.find((one) => one.name === names[index + 1]);
            if (side === 'belt' || side === 'docker') expect(node).toMatchObject(second[index + 1]!);
          });
        },
      ),
      { numRuns: 300 },
    );
  });
});
