/** Which SSH key is current, and which former managers still have keys on their disks. */
import * as v from 'valibot';

import { ClusterRecord } from './cluster-record.ts';

const FormerManager = v.object({
  name: v.string(),
  driver: v.string(),
  /** The machine's ID and creation time, because names are reused. */
  machine: v.string(),
  ca: v.string(),
  /** Whether it ran the controller, which has the SSH key and credentials. */
  hadController: v.boolean(),
  /** The record's `ssh` when it left. */
  ssh: v.nullable(v.string()),
});
export type FormerManager = v.InferOutput<typeof FormerManager>;

const Keys = v.object({
  version: v.literal(1),
  /** Null until the first rotation. */
  ssh: v.nullable(v.string()),
  former: v.array(FormerManager),
});

export const keysRecord = new ClusterRecord('keys', Keys, { empty: { version: 1, ssh: null, former: [] } });

/** The public SSH keys, in base64, that machines accept since a folder was recreated. A rotation removes them all. */
export const authorizedKeysRecord = new ClusterRecord(
  'authorized-keys',
  v.object({ version: v.literal(1), keys: v.array(v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/=]{68,1000}$/))) }),
  { empty: { version: 1, keys: [] } },
);

/** The last comparison of the machines with `ssh_keys`. It spares a plan its logins while nothing has changed. */
export const personalKeysRecord = new ClusterRecord(
  'personal-keys',
  v.object({
    version: v.literal(1),
    digest: v.string(),
    /** When the newest machine was created, ms since 1970. */
    createdUntil: v.number(),
    /** The range of the machines that have missed a change of the keys. */
    behind: v.string(),
    /** The range of the new machines that did not answer. */
    unseen: v.string(),
  }),
  { empty: { version: 1, digest: '', createdUntil: 0, behind: '', unseen: '' } },
);
