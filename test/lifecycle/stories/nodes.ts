/** What the commands that bring nodes in report. */
import * as story from './steps.ts';

const { ALWAYS, REPAIR, assume, breaks, declare, ok, powerOff, run, setUp, wait } = story;

const BLOCKED = 'cannot reach mg0 on 7946/tcp';

export const NODE_STORIES = {
  'every command prints the warnings of a join': [
    assume({ filtered: ['mg0'] }),
    declare({ workers: 4 }),
    ok('apply', `warning: node4 ${BLOCKED}`),
    { do: 'destroy', node: 'node2' },
    wait(40),
    ok('recover', `warning: node2 ${BLOCKED}`),
    { do: 'destroy', node: 'node3' },
    wait(400),
    ok('keep --once', `node3 ${BLOCKED}`),
  ],
  'a successor with another name inherits the settings': [
    setUp(declare({ workers: 2 }), 'swarm remove node1 --destroy', 'swarm label node3 rack=7', 'swarm drain node3'),
    { do: 'destroy', node: 'node3' },
    wait(40),
    ok('apply', 'create node1'),
    { do: 'expect-customized', name: 'node1' },
  ],
  'recover reports a replacement that apply has not finished, and rm ends its own': [
    { do: 'destroy', node: 'node2' },
    wait(40),
    breaks('agent node.join', 'The engine has failed', { code: 'failed', ...ALWAYS }),
    run('recover', 1),
    REPAIR,
    ok('swarm status', 'did not finish'),
    ok('rm node2'),
    ok('swarm status', '!did not finish'),
    ok('recover', 'Nothing to recover'),
    ok('apply'),
    { do: 'destroy', node: 'node3' },
    wait(40),
    { ...run('apply', 'killed'), during: { change: 20, step: { do: 'kill' } } },
    wait(130),
    run('recover', 3, 'The replacement of node3 has not joined'),
    ok('apply'),
    ok('recover', 'Nothing to recover'),
  ],
  'a wait for healing says when it ends, and how to skip it': [
    powerOff('node2'),
    ok('plan', 'heal.after ends in \\dm; to skip the wait, run belt \\w+'),
  ],
};
