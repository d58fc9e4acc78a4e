/**
 * Faults that the simulator must find. Each one reverts a fix while the source loads, and breaks `rule`.
 * The tests start at `firstSeed` to save time.
 */
export const PLANTED = {
  /** A returning node's copy counts as current. */
  'outdated-copy': {
    firstSeed: 121,
    rule: 'outdated-backup',
    patches: [
      { file: 'planning/volumes/rules.ts', from: "stateOn(host, volume, view) === 'superseded'", to: 'false' },
      { file: 'planning/volumes/rules.ts', from: "...on('set aside', outdated),", to: '' },
    ],
  },
  /** A label constraint turns pinning off, and nothing checks where the data is. */
  'label-constraint': {
    firstSeed: 61,
    rule: 'wrong-copy',
    patches: [
      {
        file: 'planning/stacks/pins.ts',
        from: 'names.length === 0',
        to: "names.length === 0 || (mode !== 'global' && /node.labels.(?!belt)/.test(placement?.constraints))",
      },
    ],
  },
  /** The store keeps the managers with the higher epoch, even if a restore has replaced them. */
  'higher-epoch': {
    firstSeed: 2,
    rule: 'store',
    team: true,
    patches: [
      {
        file: 'operations/store/merge-locations.ts',
        from: 'if (locationDigests(stored)[part] === base?.[part]) return own;',
        to: 'if (generationOf(own) <= generationOf(stored) && stored.agents.epoch > own.agents.epoch) return stored;',
      },
    ],
  },
  /** A recovery ignores the workers' sessions. */
  'ignored-session': {
    firstSeed: 9,
    rule: 'two-swarms',
    recoveries: true,
    patches: [{ file: 'planning/recovery/witnesses.ts', from: 'session?.manager ?? null', to: 'null' }],
  },
  /** A machine with a reused ID counts as its predecessor. */
  'reused-id': {
    firstSeed: 53,
    rule: 'wrong-machine',
    recoveries: true,
    patches: [{ file: 'machines/identity.ts', from: "driver === 'azure'", to: 'false' }],
  },
  /** SSH accepts whichever machine has the address now. */
  'reused-address': {
    firstSeed: 35,
    rule: 'wrong-machine',
    recoveries: true,
    patches: [{ file: 'swarm/client/machine-connections.ts', from: '{ pinned: known.keys }', to: "'first-sight'" }],
  },
  /** The collector does not notice that Docker has rotated a log. */
  'unnoticed-rotation': {
    firstSeed: 4,
    rule: 'log-lines',
    logs: true,
    patches: [{ file: 'operations/logs/positions.ts', from: 'first.time <= time', to: 'true' }],
  },
  /** `swarm add` takes a server out of another swarm. */
  'foreign-server': {
    rule: 'membership',
    servers: true,
    patches: [{ file: 'operations/adoption/add-hosts.ts', from: 'refuseTaken(fresh,', to: 'refuseTaken([],' }],
  },
  /** An invitation has one use too many. */
  'reused-invitation': {
    firstSeed: 2,
    rule: 'invitation',
    servers: true,
    patches: [
      { file: 'planning/invitations/invitation.ts', from: 'machines.length < uses', to: 'machines.length <= uses' },
    ],
  },
  /** After `--onto`, the cluster file still has the lost servers. */
  'former-servers': {
    rule: 'membership',
    servers: true,
    patches: [{ file: 'operations/recovery/restore/phases/servers.ts', from: 'after === before', to: 'true' }],
  },
  /** A failover takes the disk from a machine that is still running. */
  'unfenced-disk': {
    rule: 'two-writers',
    disks: true,
    patches: [
      { file: 'operations/volumes/cloud-disks.ts', from: "power !== 'off' && power !== 'deleted'", to: 'false' },
    ],
  },
  /** An anonymous volume stays anonymous, so each new task gets an empty one. */
  'anonymous-volume': {
    rule: 'wrong-copy',
    patches: [{ file: 'operations/stacks/release-data.ts', from: 'changing.has(name) && !isSkipped', to: 'false' }],
  },
};
