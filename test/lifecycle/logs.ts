import { STACK } from './application.ts';
import { clock } from './runtime/clock.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';
import { putService } from './world/docker-api.ts';
import { Logs } from './world/logs.ts';

const STORE = 's3://backups/logs';
const KEY = `${ROOT}/logs.key`;

/** Returns what is wrong with the lines that a search has returned, or undefined. */
function wrongLine(found, printed) {
  const left = new Set(printed.map(({ text }) => text));
  for (const [at, { text, time }] of found.entries()) {
    if (!left.delete(text)) return `${text} twice, or although it does not match`;
    if (time < found[at - 1]?.time) return `${text} out of order`;
  }
}

async function searchLogs(simulation, { service, seconds = 86_400, grep, isOffline }) {
  const { world, ledger } = simulation;
  if (world.logs === undefined) return;

  const since = clock.now - seconds * 1000;
  const until = clock.now;
  const isWanted = ({ at, text }) => at >= since && at < until && new RegExp(grep ?? '').test(text);
  const tasks = world.logs.tasks.filter(({ container }) => container.service === `${STACK}_${service}`);
  const known = tasks.filter(({ isKnown }) => isKnown);
  if (tasks.length === 0) return;

  const period = `--since ${new Date(since).toISOString()} --until ${new Date(until).toISOString()}`;
  const flags = [period, grep && `--grep ${grep}`, isOffline && `--from ${STORE} --identity ${KEY}`].filter(Boolean);
  const { exit, stdout, output } = await simulation.step({
    belt: `service logs ${STACK}_${service} --json ${flags.join(' ')}`,
  });
  if (!stdout.startsWith('[')) return;

  const { gap: gaps = [], stdout: found = [] } = Object.groupBy(JSON.parse(stdout), ({ stream }) => stream);
  const wrong = wrongLine(found, tasks.flatMap(({ lines }) => lines).filter(isWanted));
  if (wrong) ledger.fail('log-lines', `A search returned ${wrong}`);
  if (exit !== 0) return;

  const texts = new Set(found.map(({ text }) => text));
  const storedUntil = Date.parse(/ after (\S+) may be missing/.exec(output)?.[1]);
  for (const { container, lines } of known.filter((one) => !output.includes(`${one.container.task} from Docker`))) {
    const own = gaps.filter(({ id }) => id === container.task);
    const isReported = ({ at }) =>
      at >= storedUntil || own.some((gap) => Date.parse(gap.time) <= at && at <= Date.parse(gap.until));
    const lost = lines.find((line) => isWanted(line) && !texts.has(line.text) && !isReported(line));
    if (lost)
      ledger.fail('log-lines', `${lost.text} of ${container.name} (${new Date(lost.at).toISOString()}) is in no gap`);
  }
}

/** The saved key must open the earlier lines, and none that the service writes from now on. */
async function expectNoNewLogs(simulation, { service, exit }) {
  const since = clock.now;
  await simulation.step({ do: 'wait', seconds: 140 });

  const belt = `service logs ${STACK}_${service} --json --since 1d --from ${STORE} --identity ${KEY}`;
  const lines = JSON.parse((await simulation.step({ belt, exit })).stdout).filter(({ stream }) => stream !== 'gap');
  if (lines.length === 0) simulation.ledger.fail('log-lines', 'The former key opens no earlier line');
  if (lines.some(({ time }) => Date.parse(time) > since))
    simulation.ledger.fail('log-lines', 'The former key opens a line from after its retirement');
}

export const LOG_EVENTS = {
  'store-logs': async (simulation, { killAt }) => {
    simulation.world.logs = new Logs(simulation.world);
    await simulation.step({ do: 'run-controller', duty: 'logs' });

    const belt = `log-store enable --to ${STORE}`;
    const { exit } = await simulation.step({ belt, during: { change: killAt, step: { do: 'kill' } } });
    if (exit !== 0) await simulation.step({ belt, exit: 0 });
    writeFile(KEY, (await simulation.step({ belt: 'log-store key', exit: 0 })).stdout);
  },
  'rotate-log-key': async (simulation, { service }) => {
    const { stdout } = await simulation.step({ belt: 'log-store key --rotate', exit: 0 });
    await expectNoNewLogs(simulation, { service, exit: 3 });
    writeFile(KEY, stdout);
  },
  'expect-no-new-logs': expectNoNewLogs,
  'expect-log-key': ({ ledger }) => {
    const [, kept] = [...files].find(([file]) => /\/_backups\/[^/]+\/logs\.key$/.test(file)) ?? [];
    if (kept?.text !== files.get(KEY).text) ledger.fail('untrue', 'The key of the stored logs was not kept');
  },
  'log-store': ({ world }, { fault, seconds }) => {
    world.state.logStoreFault = fault;
    clock.after(seconds * 1000, () => delete world.state.logStoreFault);
  },
  'rotate-logs': ({ world }) => world.logs?.rotate(),
  /** Someone creates a service with `docker`, and removes it soon. */
  'short-task': async ({ world }) => {
    if (!world.leader) return;
    const service = putService(world, {
      Name: `${STACK}_short`,
      Labels: {},
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: { ContainerSpec: { Image: 'app:1' } },
    });
    await clock.sleep(15_000);
    world.docker.services = world.docker.services.filter((other) => other !== service);
    world.wake();
  },
  'search-logs': searchLogs,
};
