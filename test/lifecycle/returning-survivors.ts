/** A cluster restore is killed at each change, and a node with a replaced copy returns before the restore continues. */
import { CREATE, DEPLOY, edit, FROM, lose, POWER_ON, powerOff, WRITE, wait } from './stories/steps.ts';

/** More than the restore makes before it has stopped the services. */
const CHANGES = 40;
const DATA = { db: 'shop_data', files: '/srv/files' };
const VARIANTS = {
  latest: { backup: 'latest' },
  'by ID': { backup: '@oldest' },
  abandoned: { backup: 'latest', isAbandoned: true },
};

function stepsOf(service, { backup, change, isAbandoned }) {
  const restore = `backup restore ${backup} ${FROM} --create --timeout 30s`;
  return [
    edit(service),
    { belt: DEPLOY },
    WRITE,
    { belt: CREATE },
    WRITE,
    ...powerOff('node1'),
    { belt: `backup restore --volume ${DATA[service]} --overwrite --node node2`, exit: 0 },
    WRITE,
    WRITE,
    lose({ survivors: ['node1', 'node2'] }),
    { belt: restore, during: { change, step: { do: 'kill' } } },
    ...POWER_ON,
    wait(100),
    WRITE,
    { belt: isAbandoned ? 'backup restore --abandon' : restore },
    { do: 'recover' },
  ];
}

export function* returningSurvivors(stride) {
  for (const service of Object.keys(DATA))
    for (const [name, variant] of Object.entries(VARIANTS))
      for (let change = stride; change <= CHANGES; change += stride)
        yield [`${service}, ${name}, change ${change}`, { steps: stepsOf(service, { ...variant, change }) }];
}
