/** A year of deployments and scheduled backups, in which every machine is replaced and each month has a problem. */
import { X509Certificate } from 'node:crypto';

import { clock } from './runtime/clock.ts';
import { files, ROOT } from './runtime/files.ts';

const HOUR_MS = 3_600_000;
const CHECK = { do: 'check' };
const wait = (seconds) => ({ do: 'wait', seconds });
const SETTLE = [wait(70), CHECK, wait(70), CHECK, wait(70), CHECK];

/** Each problem's steps, and the notices that it must cause. */
const PROBLEMS = [
  [[{ do: 'expire-token', is: true }, ...SETTLE, { do: 'expire-token' }], ['controller/check']],
  [[{ do: 'power-off', node: '@spare' }, wait(20), CHECK, wait(70), CHECK, { do: 'power-on' }], ['node/']],
  [
    [{ do: 'power-off', node: '@db' }, wait(20), CHECK, wait(70), CHECK, { do: 'power-on' }],
    ['data/', 'node/', 'service/shop_db'],
  ],
];

/** `hours` is the interval of the backups. The stacks are deployed daily, or with each backup if that is less often. */
export function generateUnattended(stacks, hours) {
  const deploy = (name) => ({ belt: `deploy ${name} --healthy-for 1s`, exit: 0 });
  const only = (service, other, version) => [
    { do: 'edit', service: other, set: null },
    { do: 'edit', service, set: { version } },
  ];
  const release = (version) => [
    ...only('web', 'db', version),
    ...Array.from({ length: stacks - 1 }, (_, at) => ({ ...deploy(`site${at}`), stack: `site${at}` })),
    ...only('db', 'web', version),
    deploy('shop'),
    { do: 'write' },
  ];
  const steps = [
    ...release(0),
    { belt: `backup schedule --every ${hours}h --to @bucket --keep last=3,daily=7,weekly=4 --timeout 1s`, exit: 0 },
    ...SETTLE,
    { do: 'listen' },
  ];
  for (let hour = hours, [day, month] = [0, 0]; hour <= 365 * 24; hour += hours) {
    steps.push(wait(hours * 3_600), CHECK);
    if (Math.floor(hour / 24) === day) continue;
    day = Math.floor(hour / 24);
    steps.push(...release(day));
    if (Math.floor(day / 30) === month) continue;
    month += 1;
    const [problem, ids] = PROBLEMS[month % PROBLEMS.length];
    steps.push(...problem, ...SETTLE, { do: 'expect-notices', ids }, { do: 'measure', month });
    if (month === 5)
      steps.push({ do: 'resize', set: { size: '2gb', managerSize: '2gb', moveVolumes: true } }, { do: 'replace-all' });
    if (month === 7) steps.push({ belt: 'certs rotate', exit: 0 }, CHECK);
  }
  return { managers: 3, steps };
}

/** The size of everything that belt stores, but for the journal, which the real managers limit. */
const sizesOf = ({ belt, docker, bucket }) => ({
  records: Object.values(belt.notes).reduce((sum, { text }) => sum + text.length, 0),
  configs: docker.configs.length + docker.secrets.length + docker.networks.length,
  objects: Object.keys(bucket).length,
  folder: [...files].reduce(
    (sum, [file, { text }]) => sum + (file.startsWith(`${ROOT}/alice/`) ? (text?.length ?? 0) : 0),
    0,
  ),
});

export const UNATTENDED_EVENTS = {
  listen: ({ world }) => {
    world.state.notices = [];
  },
  'expire-token': ({ world }, { is }) => {
    world.state.isTokenExpired = is;
  },
  check: async (simulation) => {
    await simulation.step({ belt: 'keep --once --drain-timeout 30s' });
    const { exit, output } = simulation.trace.at(-1);
    // Exit code 5 means that a repair requires an operator, which the installed controller only logs.
    simulation.world.state.checkProblem = exit === 0 || exit === 5 ? null : output;
    const [, { text }] = [...files].find(([file]) => /\/alice\/.*\/operator\.crt$/.test(file));
    if (new X509Certificate(text).validToDate - clock.now < 14 * 24 * HOUR_MS)
      simulation.ledger.fail('lapse', "The controller's certificate was not renewed");
    simulation.rowsAt.length = 0;
    simulation.world.belt.journal.splice(1_000);
  },
  'replace-all': async (simulation) => {
    const before = [...simulation.world.machines];
    await simulation.step({ belt: 'apply', exit: 0 });
    if (before.some((one) => simulation.world.machines.includes(one)))
      simulation.ledger.fail('untrue', 'A machine was not replaced');
  },
  'expect-notices': ({ world, ledger }, { ids }) => {
    const sent = world.state.notices.splice(0);
    const got = sent.map(({ event, id }) => `${event} ${ids.find((prefix) => id.startsWith(prefix)) ?? id}`).toSorted();
    const wanted = ['problem', 'resolved'].flatMap((event) => ids.map((id) => `${event} ${id}`));
    if (`${got}` !== `${wanted}`) ledger.fail('notices', `Expected ${wanted}, but got ${JSON.stringify(sent)}`);
  },
  measure: ({ world, ledger }, { month }) => {
    const sizes = sizesOf(world);
    if (month === 4) world.state.sizes = sizes;
    // Replaced machines and the retired CA add a fixed amount.
    if (month === 8) world.state.sizes = { ...world.state.sizes, records: sizes.records, folder: sizes.folder };
    for (const [name, before] of Object.entries(month > 8 ? world.state.sizes : {}))
      if (sizes[name] > before * (name === 'objects' ? 1.25 : 1.05))
        ledger.fail('growth', `The ${name} grew from ${before} to ${sizes[name]} by month ${month}`);
  },
};
