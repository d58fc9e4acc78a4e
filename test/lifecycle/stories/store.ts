/** A cluster whose keys are in a store. */
import * as story from './steps.ts';

const { CREATE, assume, byBob, declare, ok, refused, run, setUp, start } = story;
const MEMBERS = declare({ members: { alice: 'operator', bob: 'operator' } });
const DISCARD = { do: 'delete-files', matching: 'bob/shop/\\.belt/' };

export const STORE_STORIES = {
  'a member without a folder gets the keys that another one has rotated': [
    start('db'),
    setUp(CREATE),
    MEMBERS,
    ok('apply', "store the cluster's keys"),
    ok('certs rotate'),
    DISCARD,
    byBob(ok('backup verify')),
    assume({ storeFault: 'down' }),
    byBob(ok('swarm nodes', "this folder's copy")),
    byBob(refused('certs rotate', 5, 'No key was changed')),
  ],
  'with a store, no backup goes into the cache': [
    start('db'),
    setUp(MEMBERS, 'apply'),
    refused('backup create --to .belt/safe', 2, 'only a cache'),
    ok('backup create', 'to s3://backups/team'),
    DISCARD,
    byBob(ok('backup verify', 'complete')),
    byBob(ok('swarm status', 'Last complete backup: \\d+s ago \\([\\d-]+\\)')),
  ],
  'a backup counts only if belt finds it': [
    start('db'),
    setUp(CREATE),
    assume({ storeFault: 'down' }),
    ok('swarm status', 'recorded but not checked'),
    run('doctor --fail-on warning', 1, 'Failed to look for backup'),
    refused('destroy', 5, 'its backup could not be checked'),
    [assume({ storeFault: undefined }), { do: 'delete-objects', matching: '/catalog/' }],
    ok('swarm status', 'Last complete backup: not found'),
    run('doctor --fail-on warning', 1, 'is no longer in'),
    refused('destroy', 5, 'its backup is no longer in'),
  ],
  'a damaged backup does not count': [
    start('db'),
    setUp(CREATE),
    { do: 'delete-objects', matching: '/restic/' },
    ok('swarm status', 'Last complete backup: damaged'),
    run('doctor --fail-on warning', 1, 'is damaged'),
    refused('destroy', 5, 'its backup is damaged'),
    run('backup verify', 1, 'damaged'),
    ok('swarm status', 'The last backup is damaged'),
    refused('destroy', 5, 'its backup is damaged'),
    setUp(`${CREATE} --full`),
    ok('swarm status', '!damaged'),
    { do: 'delete-objects', matching: '/state/' },
    refused('destroy', 5, 'its backup is damaged: state/'),
    refused('backup restore latest --create', 1, '--force', 'next: belt backup ls'),
  ],
  'a backup does not count with a truncated manifest, or without its key': [
    start('db'),
    setUp(CREATE),
    { do: 'delete-files', matching: 'bob/.*backup.key' },
    byBob(ok('swarm status', 'recorded but not checked')),
    byBob(refused('destroy', 5, 'could not be checked: Backup key .* not found')),
    { do: 'truncate-object', matching: '/catalog/' },
    ok('swarm status', 'Last complete backup: damaged'),
    refused('destroy', 5, 'its backup is damaged'),
  ],
};
