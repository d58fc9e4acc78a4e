/** Invalid swarm commands: the facts in the error and the suggested command. No machine is contacted. */
import { expect, test } from 'vitest';

import { expectError } from './expect-error.ts';
import { stage } from './line.ts';

test.each<[string[], string, ...string[]]>([
  [['swarm', 'drain'], 'Missing argument RANGE', 'belt swarm drain node3'],
  [['swarm', 'drain', 'node['], 'column 5: "[" is not closed … quoted range', 'belt swarm drain --help'],
  [
    ['swarm', 'drain', 'node1', '--timeout', 'soon'],
    "Invalid duration 'soon' for --timeout … 90s, 10m or 1h",
    'belt swarm drain --help',
  ],
  [['swarm', 'drain', 'node1', '--timeout'], '--timeout requires a value', 'belt swarm drain --help'],
  [['swarm', 'drian', 'node1'], "Unknown command 'swarm drian' … Did you mean 'swarm drain'", 'belt swarm drain node1'],
  [['swarm', 'activate'], 'Missing argument RANGE', "belt swarm activate 'node[1:3]'"],
  [['swarm', 'remove'], 'Missing argument RANGE', 'belt swarm remove --help'],
  [['swarm', 'remove', 'mg1', '--promote'], '--promote requires a value', 'belt swarm remove --help'],
  [
    ['swarm', 'remove', 'mg1', '--promote', 'node[3:1]'],
    'column 6: 3:1 is reversed … Use 1:3',
    'belt swarm remove --help',
  ],
  [['swarm', 'remove', 'mg1', '--promote', ''], '--promote requires a value', 'belt swarm remove --help'],
  [
    ['swarm', 'remove', 'node1', '--timeout', '0'],
    "Invalid duration '0' for --timeout … 90s, 10m or 1h",
    'belt swarm remove --help',
  ],
  [['swarm', 'replace'], 'Missing argument OLD', 'belt swarm replace --help'],
  [
    ['swarm', 'replace', 'mg1', 'mg2', 'mg3'],
    "Unexpected argument 'mg3' for belt swarm replace",
    'belt swarm replace --help',
  ],
  [['swarm', 'lead'], 'Missing argument NODE', 'belt swarm lead node1'],
  [['swarm', 'lead', 'mg0', 'mg1'], "Unexpected argument 'mg1' for belt swarm lead", 'belt swarm lead --help'],
  [['swarm', 'upgrade'], 'Missing argument RANGE', 'belt swarm upgrade --help'],
  [
    ['swarm', 'upgrade', 'node1'],
    'Specify what to upgrade: --agent, --engine, --os, --reboot, --size or --image',
    'belt swarm upgrade --help',
  ],
  [['swarm', 'upgrade', '--agent'], 'Missing argument RANGE', 'belt swarm upgrade --help'],
  [
    ['swarm', 'upgrade', '--agent', 'node1', '--healthy-for', 'x'],
    "Invalid duration 'x' for --healthy-for … 90s, 10m or 1h",
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', '--agent', 'node1', '--parallel', '0'],
    "Invalid --parallel value '0' … 10%",
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', '--agent', 'node1', '--parallel', '200%'],
    "Invalid --parallel value '200%' … 10%",
    'belt swarm upgrade --help',
  ],
  [['swarm', 'upgrade', 'node1', '--engine'], '--engine requires a value', 'belt swarm upgrade --help'],
  [
    ['swarm', 'rebalance', '--timeout', 'x'],
    "Invalid duration 'x' for --timeout … 90s, 10m or 1h",
    'belt swarm rebalance --help',
  ],
  [['swarm', 'journal', '-n', 'x'], '--lines requires a number', 'belt swarm journal --help'],
  [['swarm', 'journal', 'mg0'], "Unexpected argument 'mg0' for belt swarm journal", 'belt swarm journal --help'],
  [
    ['swarm', 'status', '--watch', '--json'],
    '{"code":"usage","message":"--json … cannot be used with --watch","machine":null,"next":"belt swarm status --json","exit":2}',
  ],
  [
    ['swarm', 'journal', '-f', '--json'],
    '{"code":"usage","message":"--json … cannot be used with --follow","machine":null,"next":"belt swarm journal --json","exit":2}',
  ],
  [
    ['logs', '-f', '--json', 'node1'],
    '{"code":"usage","message":"--json … cannot be used with --follow","machine":null,"next":"belt logs --json node1","exit":2}',
  ],
  [['logs'], 'Missing argument RANGE', "belt logs 'node[1:3]'"],
  [
    ['swarm', 'journal', '-n', '-5'],
    'Invalid --lines -5: must be 1 to 1000 (default: 50)',
    'belt swarm journal --help',
  ],
  [
    ['group', 'history', 'web', '-n', '1.5'],
    'Invalid --lines 1.5: must be 1 to 1000 (default: 50)',
    'belt group history --help',
  ],
  [
    ['backup', 'schedule', '--every', '5', '--to', 's3://backups'],
    'Invalid every: must be a duration from 1m to 744h',
    'belt backup schedule --help',
  ],
  [
    ['backup', 'schedule', '--every', '6h', '--to', 's3://backups', '--keep', '0'],
    'Invalid last: … received 0',
    'belt backup schedule --help',
  ],
  [['logs', 'node1', '-n', '0'], 'Invalid --lines 0: must be 1 to 100000 (default: 50)', 'belt logs --help'],
  [['logs', 'node1', '--since', 'yesterday'], 'Invalid duration or date … for --since … 10m, 2d', 'belt logs --help'],
  [['logs', 'node1', '--unit', 'a b'], "Invalid unit 'a b' … agent, engine", 'belt logs --help'],
  [['restart'], 'Missing argument RANGE', 'belt restart --help'],
  [['stop', '--drain'], 'Missing argument RANGE', 'belt stop --help'],
  [['swarm', 'upgrade', 'node1', '--size'], '--size requires a value', 'belt swarm upgrade --help'],
  [['swarm', 'upgrade', 'node1', '--image'], '--image requires a value', 'belt swarm upgrade --help'],
  [
    ['swarm', 'upgrade', 'node1', '--image', 'debian-13', '--agent'],
    '--image recreates the machines and can only be combined with --size',
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'node1', '--image', 'debian-13', '--reboot'],
    '--image recreates the machines and can only be combined with --size',
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'node1', '--engine', '26.1', '--parallel', 'x'],
    "Invalid --parallel value 'x' … 10%",
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'node1', '--reboot', '--timeout', 'never'],
    "Invalid duration 'never' for --timeout … 90s, 10m or 1h",
    'belt swarm upgrade --help',
  ],
  [['swarm', 'upgrade', '--os'], 'Missing argument RANGE', 'belt swarm upgrade --help'],
  [
    ['swarm', 'upgrade', 'node1', '--reboot', '--healthy-for'],
    '--healthy-for requires a value',
    'belt swarm upgrade --help',
  ],
  [['swarm', 'upgrade', 'node1', '--os=yes'], '--os does not take a value', 'belt swarm upgrade --help'],
  [
    ['swarm', 'upgrade', 'node1', '--agnet'],
    "Unknown flag '--agnet' … Did you mean '--agent'",
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'node[1:', '--agent'],
    'column 5: "[" is not closed … quoted range',
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'NODE1', '--agent'],
    'column 1: "N" is not allowed: names must be lower case … quoted range',
    'belt swarm upgrade --help',
  ],
  [['swarm', 'unlock-key'], 'Specify --keep or --forget', 'belt docker swarm unlock-key'],
  [
    ['swarm', 'unlock-key', '--keep', '--forget'],
    '--keep and --forget cannot be used together',
    'belt docker swarm unlock-key',
  ],
  [
    ['swarm', 'unlock-key', 'mg0'],
    "Unexpected argument 'mg0' for belt swarm unlock-key",
    'belt swarm unlock-key --help',
  ],
  [
    ['swarm', 'unlock-key', '--keeep'],
    "Unknown flag '--keeep' … Did you mean '--keep'",
    'belt swarm unlock-key --keep',
  ],
  [['swarm', 'drain', 'node1', '--surge=2'], '--surge does not take a value', 'belt swarm drain --help'],
  [
    ['swarm', 'drain', 'node1', '--timeout', '-1'],
    "Invalid duration '-1' for --timeout … 90s, 10m or 1h",
    'belt swarm drain --help',
  ],
  [['swarm', 'activate', 'node1', '--force'], "Unknown flag '--force'", 'belt swarm activate --help'],
  [
    ['swarm', 'remove', 'node1', '--promote', 'auto', '--timeout', '1y'],
    "Invalid duration '1y' for --timeout … 90s, 10m or 1h",
    'belt swarm remove --help',
  ],
  [['swarm', 'remove', '--destroy'], 'Missing argument RANGE', 'belt swarm remove --help'],
  [
    ['swarm', 'replace', 'mg[0:1]', 'mg2'],
    "'mg[0:1]' matches 2 machines, but only one node can be replaced at a time",
    'belt swarm replace --help',
  ],
  [['swarm', 'rebalance', '--surge'], "Unknown flag '--surge'", 'belt swarm rebalance --help'],
  [['swarm', 'rebalance', 'web', '--timeout'], '--timeout requires a value', 'belt swarm rebalance --help'],
  [
    ['swarm', 'lead', 'mg[0:2]'],
    "'mg[0:2]' matches 3 machines, but only one manager can be the leader",
    'belt swarm lead --help',
  ],
  [['swarm', 'label', 'node1'], 'Missing argument LABEL', 'belt swarm label node1 disk=ssd'],
  [['swarm', 'label', 'node1', 'tier'], 'Missing argument LABEL', 'belt swarm label node1 tier='],
  [
    ['swarm', 'label', 'node1', 'a=1', 'a-'],
    'Cannot set and remove label a in the same command',
    'belt swarm label --help',
  ],
  [['swarm', 'journal', '--follow', '--lines'], '--lines requires a value', 'belt swarm journal --help'],
  [['swarm', 'status', 'mg0'], "Unexpected argument 'mg0' for belt swarm status", 'belt swarm status --help'],
  [
    ['swarm', 'availability', 'off', 'node1'],
    "Invalid availability 'off' … active, pause, drain",
    'belt swarm availability --help',
  ],
  [['logs', 'node1', '--lines', 'many'], '--lines requires a number', 'belt logs --help'],
  [['logs', 'node1', '--since'], '--since requires a value', 'belt logs --help'],
  [['restart', 'node1', '--drain=no'], '--drain does not take a value', 'belt restart --help'],
  [['stop', 'node1', '--timeout', '5m'], "Unknown flag '--timeout'", 'belt stop --help'],
  [['rm', '--drain'], 'Missing argument RANGE', 'belt rm --help'],
  [['swarm', 'leave', '--keep'], 'Missing argument RANGE', 'belt swarm leave --help'],
  [['resize', '1gb', 'node1'], "Wrong argument order: expected RANGE, but got '1gb'", 'belt resize --help'],
  [['resize', 'node1'], 'Missing argument SIZE', 'belt resize --help'],
  [
    ['swarm', 'upgrade', 'node1', '--force'],
    'Specify what to upgrade: --agent, --engine, --os, --reboot, --size or --image',
    'belt swarm upgrade --help',
  ],
  [
    ['swarm', 'upgrade', 'node1', '--dry-run'],
    'Specify what to upgrade: --agent, --engine, --os, --reboot, --size or --image',
    'belt swarm upgrade --help',
  ],
])('belt %j', async (args, facts, ...next) => {
  using cli = stage();
  const { exit, stdout, stderr } = await cli.belt(...args);
  expect([exit, stdout]).toEqual([2, '']);
  expectError(stderr, facts, next);
});
