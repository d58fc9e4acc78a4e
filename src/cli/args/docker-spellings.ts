/** Docker's names for belt commands. They run like the command, and are not listed in the help. */
export const DOCKER_SPELLINGS: ReadonlyMap<string, string> = new Map([
  ['node ls', 'swarm nodes'],
  ['node list', 'swarm nodes'],
  ['node rm', 'swarm remove'],
  ['swarm rm', 'swarm remove'],
  ...['drain', 'activate', 'promote', 'demote', 'remove', 'label'].map(
    (verb) => [`node ${verb}`, `swarm ${verb}`] as const,
  ),
  ...['stack', 'service', 'image', 'volume'].map((group) => [`${group} list`, `${group} ls`] as const),
  ['stack up', 'stack deploy'],
  ['stack remove', 'stack rm'],
  ['volume remove', 'volume rm'],
]);
