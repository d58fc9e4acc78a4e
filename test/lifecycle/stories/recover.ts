/** `belt recover` where its first way is closed. db has two rows on node1, and its backup has one. */
import { PIPELINE } from '../tokens.ts';
import * as story from './steps.ts';

const { CREATE, DEPLOY, WRITE, assume, byBob, engineState, ok, refused, run, setUp, start, wait } = story;

const BACKED_UP = [...start('db'), ...setUp(CREATE, WRITE, wait(15))];
const RELOCATE = 'recover --relocate a=d --allow-data-loss';
const RELOCATE_ALL = 'recover --relocate a,b,c=f,e,d --allow-data-loss';

const rows = (count) => setUp(wait(10), { do: 'expect-rows', count });
const destroy = (...nodes) => [...nodes.map((node) => ({ do: 'destroy', node })), wait(40)];
const loseRegions = (...regions) => [{ do: 'lose-regions', regions }, wait(40)];

export const RECOVER_STORIES = {
  'recover accepts a disk that returns after a backup has missed it': [
    BACKED_UP,
    setUp(engineState('node1', 'empty disk'), wait(80), run(CREATE, 3), engineState('node1', 'disk back'), wait(40)),
    ok('recover', 'is healthy', '!--overwrite'),
    rows(2),
  ],
  'a cluster restore waits for a disk that is not mounted': [
    BACKED_UP,
    setUp(engineState('node1', 'empty disk'), destroy('mg0', 'mg1', 'mg2')),
    refused('recover --allow-data-loss', 5, 'node1 runs with another data directory', 'shop_data'),
    setUp(engineState('node1', 'disk back'), wait(15), 'recover --allow-data-loss'),
    rows(2),
  ],
  'a cluster restore uses the backup of a disk that is lost': [
    BACKED_UP,
    setUp(engineState('node1', 'empty disk'), destroy('mg0', 'mg1', 'mg2')),
    refused('backup restore latest --create', 5, 'If the disk is lost, run belt backup restore .* --allow-data-loss'),
    ok('backup restore latest --create --allow-data-loss', 'shop_data on node1: restored'),
    rows(1),
  ],
  'recover restarts engines that have booted with a wrong clock': [
    BACKED_UP,
    setUp(
      ['mg0', 'mg1', 'mg2'].map((node) => engineState(node, 'booted too early')),
      wait(60),
    ),
    run('swarm status', 3, 'clock was wrong', '!has expired'),
    ok('recover', 'restarting Docker on mg', '!rebuild', '!rejoin'),
    rows(2),
  ],
  'the agents do not erase an engine that has booted with a wrong clock': [
    BACKED_UP,
    setUp(engineState('mg1', 'booted too early'), wait(120)),
    ok('recover', 'restarting Docker on mg1', '!rejoin'),
  ],
  'recover validates the flags that its plan does not use': [
    BACKED_UP,
    ['--endpoint=no-url', '--allow-from garbage', '--onto a@b@:x', '--relocate aa=d', '--identity none.key'].map(
      (flag) => refused(`recover --dry-run ${flag}`, 2),
    ),
    destroy('node2'),
    refused('recover --relocate aa=b', 2, 'matches no machine'),
  ],
  'recover explains why it starts a machine that --relocate covers': [
    BACKED_UP,
    setUp(wait(15), { do: 'power-off', node: 'mg0' }, wait(30)),
    ok(RELOCATE, 'belt starts mg0 instead of relocating'),
  ],
  'a rebuild that cannot recreate its managers fails': [
    BACKED_UP,
    loseRegions('b', 'c'),
    run('swarm rebuild --create', 3, 'not recreated: mg'),
  ],
  'recover proposes another target if one has no quota': [
    BACKED_UP,
    loseRegions('a'),
    assume({ fullRegion: 'd' }),
    run(RELOCATE, 1, 'No quota in d', 'next: belt recover --relocate docker:a=e --allow-data-loss --yes'),
    setUp('recover --relocate docker:a=e --allow-data-loss'),
    rows(1),
  ],
  'recover proposes other targets if a restore has no quota': [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    assume({ fullRegion: 'd' }),
    run('recover --relocate a,b,c=d --allow-data-loss', 1, 'No quota in d', 'next: belt recover .*=e', '!next: .*=d'),
    setUp('recover --relocate a,b,c=e --allow-data-loss'),
    rows(1),
  ],
  'recover exits with 3 if it stops after some steps': [
    BACKED_UP,
    destroy('node1'),
    run('recover', 3, 'next: belt recover --allow-data-loss --yes'),
    refused('recover', 5, 'next: belt recover --allow-data-loss --yes'),
  ],
  'recover names the way out for data without a backup': [
    start('db'),
    destroy('node1'),
    run('recover', 3, 'belt deploy --allow-data-loss'),
    setUp(`${DEPLOY} --allow-data-loss`, ok('recover', 'is healthy')),
  ],
  'recover names the fault if there is no backup to restore': [
    start('db'),
    destroy('mg0', 'mg1', 'mg2'),
    refused('recover', 1, 'no longer exist', 'No backup found', '!next: belt doctor'),
  ],
  'recover leads to the restart of a stuck task': [
    start('db'),
    setUp(engineState('node1', 'stuck task'), wait(120)),
    refused('recover', 5, 'next: belt service restart shop_db'),
  ],
  'doctor suggests no backup while an engine can be repaired': [
    BACKED_UP,
    setUp(engineState('node1', 'cannot start'), wait(40)),
    run('doctor', 1, 'unhealthy service', '!next: belt backup restore'),
  ],
  'recover stops a replaced database that has returned': [
    BACKED_UP,
    loseRegions('a'),
    setUp(RELOCATE, { do: 'return-regions' }),
    ok('recover --dry-run', 'outside the swarm: .*node1-lost', '!is healthy'),
    ok('recover', 'Powered off mg0-lost,node1-lost'),
    setUp({ do: 'expect-relocated' }, ok('recover', 'is healthy')),
  ],
  'recover leaves a target that fails before a node has joined': [
    BACKED_UP,
    loseRegions('a'),
    setUp({ ...run(RELOCATE, 1), during: { change: 5, step: loseRegions('a', 'd')[0] } }, wait(100)),
    refused('recover', 5, 'topology becomes 3/3', 'next: belt recover --relocate a=e --relocate docker:d=e'),
    setUp('recover --relocate a=e --relocate docker:d=e --allow-data-loss'),
    rows(1),
  ],
  'recover offers quorum to an operator who waits for a region': [
    BACKED_UP,
    loseRegions('b', 'c'),
    refused('recover', 5, 'belt swarm rebuild regains quorum'),
    setUp('swarm rebuild', { do: 'return-regions' }, wait(40), 'recover'),
    rows(2),
  ],
  'recover refuses a deploy token': [
    setUp({ do: 'issue-token' }),
    { ...run('recover', 1, 'A deploy token cannot run belt recover'), by: PIPELINE },
  ],
  'recover explains why it has no target': [BACKED_UP, loseRegions('b'), refused(RELOCATE, 5, 'a is not lost')],
  'recover names the whole command that relocates without the backups': [
    BACKED_UP,
    loseRegions('a'),
    assume({ storeFault: 'down' }),
    refused('recover', 5, 'docker:a is unreachable', 'belt recover --without-backups --relocate docker:a=d'),
  ],
  "recover continues a colleague's relocation at its targets": [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp({ ...run(RELOCATE_ALL, 'killed'), during: { change: 12, step: { do: 'kill' } } }, wait(130)),
    byBob(
      run('recover --from @bucket', 5, 'docker:a=f --relocate docker:b=e --relocate docker:c=d', '!own connection'),
    ),
    setUp(byBob(ok(`${RELOCATE_ALL} --from @bucket`))),
    rows(1),
  ],
  "recover leads an outdated folder to a colleague's relocated cluster": [
    BACKED_UP,
    loseRegions('a', 'b', 'c'),
    setUp(RELOCATE_ALL, WRITE),
    byBob(refused('recover --from @bucket', 5, 'already recreated', 'next: belt doctor --adopt')),
    setUp(byBob(ok('doctor --adopt mg0 mg1 mg2 node1 node2 node3')), byBob(ok('recover', 'is healthy'))),
    rows(2),
  ],
};

export const SERVER_RECOVER_STORIES = {
  'recover does not try to start an own server': [
    BACKED_UP,
    destroy('node1'),
    refused('recover', 5, 'node1 is unreachable.*generic.hosts', 'Keep node1', '!belt swarm remove', '!belt start'),
    setUp('swarm remove node1 --allow-data-loss'),
    refused('recover', 5, 'next: belt backup restore --volume shop_data --node node2'),
    refused('backup restore --volume shop_data --node node2', 5, 'Cannot power off node1', '--allow-data-loss'),
    setUp('backup restore --volume shop_data --node node2 --allow-data-loss', ok('recover', 'is healthy')),
    rows(1),
  ],
};

export const SINGLE_MANAGER_STORIES = {
  "a restore waits for the only manager's disk": [
    setUp(story.edit('db', { role: 'manager' }), DEPLOY, WRITE, CREATE, WRITE, wait(15)),
    setUp(engineState('mg0', 'empty disk'), wait(40)),
    refused('recover --allow-data-loss', 5, 'mg0 runs with another data directory', 'shop_data'),
    setUp(engineState('mg0', 'disk back'), wait(40), 'recover'),
    rows(2),
  ],
};
