/** What the commands that bring nodes in report. */
import * as story from './steps.ts';

const { assume, declare, ok, powerOff, wait } = story;

const BLOCKED = 'cannot reach \\w+ at [\\d.]+:7946';

export const NODE_STORIES = {
  'every command prints the warnings of a join': [
    assume({ blockedPort: 7946 }),
    declare({ workers: 4 }),
    ok('apply', `warning: node4 ${BLOCKED}`),
    { do: 'destroy', node: 'node2' },
    wait(40),
    ok('recover', `warning: node2 ${BLOCKED}`),
    { do: 'destroy', node: 'node3' },
    wait(400),
    ok('keep --once', `node3 ${BLOCKED}`),
  ],
  'a wait for healing says when it ends, and how to skip it': [
    powerOff('node2'),
    ok('plan', 'heal.after ends in \\dm; to skip the wait, run belt \\w+'),
  ],
};
