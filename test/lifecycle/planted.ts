/** Faults that the simulator must find. Each one reverts a fix while the source loads, and breaks `rule`. */
export const PLANTED = {
  /** A returning node's copy counts as current. */
  'outdated-copy': {
    rule: 'outdated-backup',
    patches: [
      { file: 'planning/volumes/rules.ts', from: "stateOn(host, volume, view) === 'superseded'", to: 'false' },
      { file: 'planning/volumes/rules.ts', from: "...on('set aside', outdated),", to: '' },
    ],
  },
  /** A label constraint turns pinning off, and nothing checks where the data is. */
  'label-constraint': {
    rule: 'wrong-copy',
    patches: [
      {
        file: 'planning/stacks/pins.ts',
        from: 'names.length === 0 || optsOut(service)',
        to: "names.length === 0 || optsOut(service) || (mode !== 'global' && /node.labels.(?!belt)/.test(placement?.constraints))",
      },
    ],
  },
  /** An anonymous volume stays anonymous, so each new task gets an empty one. */
  'anonymous-volume': {
    rule: 'wrong-copy',
    patches: [{ file: 'operations/stacks/release-data.ts', from: '!changing.has(name) || isSkipped', to: 'true' }],
  },
};
