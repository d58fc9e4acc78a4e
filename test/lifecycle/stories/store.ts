/** A cluster whose keys are in a store. */
import * as story from './steps.ts';

const { CREATE, assume, byBob, declare, ok, refused, setUp, start } = story;
const DISCARD = { do: 'delete-files', matching: 'bob/shop/\\.belt/' };

export const STORE_STORIES = {
  'a member without a folder gets the keys that another one has rotated': [
    start('db'),
    setUp(CREATE),
    declare({ members: { alice: 'operator', bob: 'operator' } }),
    ok('apply', "store the cluster's keys"),
    ok('certs rotate'),
    DISCARD,
    byBob(ok('backup verify')),
    assume({ storeFault: 'down' }),
    byBob(ok('swarm nodes', "this folder's copy")),
    byBob(refused('certs rotate', 5, 'only changes after the store')),
  ],
};
