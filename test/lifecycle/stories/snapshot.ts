/** The state that moves, backups and restores change, as `[name, value]` pairs for a transcript. */
const isOwnLabel = ([key]) => /^belt\.(stopped|hold|volume|data)/.test(key);
const ownLabels = (labels = {}) => Object.fromEntries(Object.entries(labels).filter(isOwnLabel));

function* dataOn({ name: node, volumes, paths }) {
  for (const [name, { data, labels, incoming, lacksDirectory }] of Object.entries({ ...volumes, ...paths }))
    if (name in volumes || data || incoming)
      yield [
        `${name} on ${node}`,
        { rows: data?.rows.length, ...ownLabels(labels), staged: incoming !== undefined, blocked: lacksDirectory },
      ];
}

function describeService(world, { Spec: { Name, Mode, Labels, TaskTemplate }, PreviousSpec }) {
  const nodes = world.running().flatMap(({ service, machine }) => (service === Name ? machine.name : []));
  return [
    `service ${Name}`,
    {
      replicas: Mode.Replicated?.Replicas,
      constraints: TaskTemplate.Placement?.Constraints?.join(),
      mounts: TaskTemplate.ContainerSpec.Mounts?.map(({ Source }) => Source).join(),
      ...ownLabels(Labels),
      runsOn: nodes.toSorted().join() || null,
      rollsBackToStopped: PreviousSpec?.Labels?.['belt.stopped'] !== undefined,
    },
  ];
}

function* recordsOf({ notes }) {
  for (const [name, { text }] of Object.entries(notes)) {
    if (/^switches-\d+$/.test(name) && text !== null) yield* switchesIn(JSON.parse(text));
    if (!/^(data-\d+|restores|restore-history-\d+|backups|volume-backups|disks)$/.test(name) || text === null) continue;

    const value = JSON.parse(text, shortened);
    if (!name.startsWith('data-')) yield [`record ${name}`, value];
    else
      for (const { name: volume, perNode, copies, retained } of value) {
        yield [`record of ${volume}`, { perNode, retained: retained.map(({ at }) => at) }];
        for (const { node, state, created, pinned, backup } of copies)
          yield [
            `record of ${volume} on ${node}`,
            { state, created, pinned, backup: backup && { ...backup, id: undefined } },
          ];
      }
  }
}

/** A switch is named by its number among those of its volume, because its ID is random. */
function* switchesIn(stored) {
  for (const [name, own] of Map.groupBy(
    stored.toSorted((a, b) => a.at - b.at),
    (one) => one.name,
  )) {
    const numberOf = (id) => own.findIndex(({ stamp }) => stamp.id === id) + 1 || undefined;
    for (const { stamp } of own)
      yield [
        `switch ${numberOf(stamp.id)} of ${name}`,
        { how: stamp.how, node: stamp.place.node, parent: numberOf(stamp.parent) },
      ];
  }
}

/** Joins the words of a command, and drops the messages that the output already shows. */
function shortened(key, value) {
  if (key === 'resume') return `"${value.join(' ')}"`;
  return key === 'why' || key === 'version' ? undefined : value;
}

function describeBackup({ id, name, takenAt, state, images, data, missing, skipped, warnings }) {
  const saved = data.map(({ name: volume, node, kb, savedAt, large, content, releases, mount }) => [
    `backup ${id} of ${volume} on ${node}`,
    { format: content.format, kb, savedAt, large, mount, ...releases?.[0] },
  ]);
  const parts = missing.map(({ why: _why, ...part }) => part);
  return [[`backup ${id}`, { name, takenAt, lacksState: state === null, images, parts, skipped, warnings }], ...saved];
}

/** The number of files in each folder of the bucket. The names of backups and packs are left out. */
function filesIn(bucket) {
  const folderOf = (key) =>
    key
      .replace(/.*cluster-\w+\/(restic\/[^/]+\/)?/, '')
      .replace(/^data\/.*/, 'data/x')
      .replace(/\/[^/]*\d[^/]*$|\/x$/, '/');
  const folders = Map.groupBy(Object.keys(bucket).toSorted(), folderOf);
  return Object.fromEntries([...folders].map(([folder, keys]) => [folder, keys.length]));
}

export function snapshotOf(world) {
  const { belt, docker, machines, bucket, observer } = world;
  return [
    ...machines.flatMap((machine) => [...dataOn(machine)]),
    ...belt.nodes.map(({ name, role, availability, labels }) => [
      `node ${name}`,
      { role, availability, ...ownLabels(labels) },
    ]),
    ...docker.services.map((service) => describeService(world, service)),
    ...recordsOf(belt),
    ...observer.backups.catalog().flatMap(describeBackup),
    ['bucket', filesIn(bucket)],
    ['journal', { last: lastEntry(belt) }],
  ];
}

/** The newest entry of an operation. That of a whole command counts from its end, because it encloses those of its steps. */
function lastEntry({ journal }) {
  const writtenAt = ({ action, intendedAt, endedAt }) =>
    Date.parse(action.startsWith('belt ') ? (endedAt ?? intendedAt) : intendedAt);
  const [last] = journal.filter(({ action }) => action !== 'setting').toSorted((a, b) => writtenAt(b) - writtenAt(a));
  return last && `"${last.action}: ${last.state}"`;
}
