/** Stories in which the cluster changes during a prompt or between rounds, and machines that must not be destroyed. */
import { byBob, CREATE, declare, ok, powerOff, refused, run, setUp, start, wait } from './steps.ts';

const APPLY = 'apply --timeout 20m --drain-timeout 30s';
const KEEP = 'keep --once --drain-timeout 30s';
const PROTECTED = declare({ more: 'protected: true\n' });

const yes = (...steps) => ({ agrees: true, steps: steps.flat() });
const no = (...steps) => ({ agrees: false, steps: steps.flat() });
/** Runs the command at a terminal. A question beyond `answers` is declined. */
const answering = (step, ...answers) => ({ ...step, answers });
const withoutTerminal = (step) => ({ ...step, lacksYes: true });
const expectMachines = (names) => ({ do: 'expect-machines', names });
const remember = { do: 'remember-machines' };

export const CONSENT_STORIES = {
  'a plan names a failed node whose replacement is not due yet': [
    start('db'),
    setUp(remember, powerOff('node2')),
    ok('plan', 'unless it recovers', 'destroy +node2'),
    withoutTerminal(run(APPLY, 5, 'Confirmation required', 'destroy +node2')),
    expectMachines('mg0 node1 node2 node3'),
    answering(ok(APPLY), yes()),
    expectMachines('mg0 node1 node2* node3'),
  ],
  'a confirmed harmless plan does not cover a node that fails afterwards': [
    start('db'),
    setUp(remember, declare({ workers: 4 })),
    answering(run(APPLY, 5, 'the plan is different now', 'destroy +node2'), yes(powerOff('node2')), no()),
    expectMachines('mg0 node1 node2 node3'),
  ],
  'a node that recovers during the prompt is not destroyed': [
    start('db'),
    setUp(remember, powerOff('node2')),
    answering(ok(APPLY), yes({ do: 'power-on' }, wait(30))),
    expectMachines('mg0 node1 node2 node3'),
  ],
  'apply asks again if its plan changes during the prompt': [
    start('db'),
    setUp(remember, declare({ workers: 4 })),
    answering(run(APPLY, 5, 'the plan is different now', 'destroy +node2'), yes(powerOff('node2'), wait(400)), no()),
    expectMachines('mg0 node1 node2 node3'),
  ],
  'rm asks again if the name stands for another machine after the prompt': [
    start('db'),
    answering(run('rm node2', 5, 'the plan is different now'), yes(byBob(ok('rm node2')), byBob(ok(APPLY)), remember)),
    expectMachines('mg0 node1 node2 node3'),
  ],
  'rm refuses a name that two machines have': [
    start('db'),
    setUp({ do: 'duplicate', node: 'node2' }),
    refused('rm node2', 2, 'node2 \\(docker \\w+, docker \\w+\\)'),
    refused('swarm remove node2 --destroy', 2, 'Several machines have the same name'),
  ],
  'healing leaves a stopped machine alone until it is started': [
    start('db'),
    setUp(remember, byBob(ok('stop node2 node3')), wait(900)),
    ok(KEEP, '!heal.breaker'),
    run(APPLY, 5, 'node2 was stopped with belt', 'next: belt start node2'),
    ok('swarm status', 'stays off.*Run: belt recover', '!belt start', 'belt rm'),
    expectMachines('mg0 node1 node2 node3'),
    setUp('start node2 node3', wait(30), powerOff('node2'), wait(400)),
    ok(KEEP),
    expectMachines('mg0 node1 node2* node3'),
  ],
  'a stopped machine stays off after the restore of its managers': [
    start('db'),
    setUp(remember, 'stop node2', { belt: CREATE }, { do: 'destroy', node: 'mg0' }, wait(60)),
    setUp({ belt: 'backup restore latest --from @bucket --create' }, wait(900)),
    run(APPLY, 5, 'node2 was stopped with belt'),
    expectMachines('mg0* node1 node2 node3'),
  ],
  'a machine that was started without belt is healed again': [
    start('db'),
    setUp(remember, 'stop node2', { do: 'power-on' }, wait(900), KEEP, powerOff('node2'), wait(400)),
    ok(KEEP),
    expectMachines('mg0 node1 node2* node3'),
  ],
  'a protected cluster heals without destroying the failed machine': [
    start('db'),
    setUp(PROTECTED, APPLY, remember, powerOff('node2'), wait(400)),
    run(KEEP, 5, 'The cluster is protected'),
    run(APPLY, 5, 'The cluster is protected'),
    expectMachines('mg0 node1 node2 node3 node4*'),
  ],
  'a protected cluster replaces a machine that is gone, and refuses an update': [
    start('db'),
    setUp(PROTECTED, APPLY, remember, { do: 'destroy', node: 'node2' }, wait(60)),
    ok(KEEP),
    setUp(declare({ managerSize: '2gb' })),
    refused(APPLY, 5, 'is protected'),
    expectMachines('mg0 node1 node2* node3'),
  ],
  'a protected cluster keeps a duplicate': [
    start('db'),
    setUp(PROTECTED, APPLY, { do: 'duplicate', node: 'node2' }, KEEP, wait(60), KEEP),
    refused('doctor --remove', 5, 'is protected'),
  ],
};

export const MANAGER_CONSENT_STORIES = {
  'a stopped manager is only replaced on request': [
    start('db'),
    setUp(remember, 'stop mg1', wait(900)),
    ok(KEEP),
    ok('swarm status', 'belt swarm replace mg1'),
    expectMachines('mg0 mg1 mg2 node1 node2 node3'),
    ok('swarm replace mg1'),
    expectMachines('mg0 mg1* mg2 node1 node2 node3'),
  ],
  'a machine that was stopped without quorum stays off': [
    start('db'),
    setUp(remember, 'stop mg0 mg1 --force', wait(30)),
    ok('stop node2', 'only this folder knows'),
    setUp('start mg0 mg1', wait(900)),
    byBob(ok(KEEP)),
    expectMachines('mg0 mg1 mg2 node1 node2 node3'),
  ],
};
