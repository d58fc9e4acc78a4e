/** An operator who does what belt prints. Once the faults have stopped, that must bring every service back. */
import { STACK } from './application.ts';

const DEPLOY = 'deploy --healthy-for 2s --timeout 90s';
const ROUNDS = 10;
/** A command that changes something, up to the end of its line or clause. */
const REPAIR =
  /belt ((?:volume (?:move|restore)|backup restore|swarm (?:label|activate|rebuild|restore|join)|start|apply)\b.*?)(?=$|[,;)]|\.(?: |$)| (?:to|keeps|or|and|again|if|first|&&) )/gm;

/** The commands in belt's output that can run as printed. Those of `next:` come first. */
function adviceIn(output = '') {
  const text = `${/^next: .*/ms.exec(output) ?? ''}\n${output}`;
  return [...text.matchAll(REPAIR)]
    .map(([, command]) => command.replaceAll("'", '').replace(' --dry-run', ''))
    .filter((command) => !/--help|<|\b[A-Z]{2,}\b/.test(command));
}

/** Ends the faults, and undoes the operators' own obstacles: drained or removed nodes, and broken Compose files. */
async function calmDown(simulation) {
  const { world, edits } = simulation;
  for (const event of ['power-on', 'free-disks', 'reconnect']) await simulation.step({ do: event });
  await simulation.step({ do: 'wait', seconds: 130 });
  for (const edit of Object.values(edits)) {
    Object.assign(edit, { crashes: false, constraint: null, replicas: 1, suffix: '', autoscale: undefined });
    if (edit.migration?.fails) delete edit.migration;
  }

  for (const { name, availability } of world.belt.nodes)
    if (availability !== 'active' && world.named(name)) await simulation.step({ belt: `swarm activate ${name}` });
  if (!world.belt.nodes.some((node) => node.role === 'worker' && world.hostOf(node)))
    await simulation.step({ belt: 'apply --timeout 3m --drain-timeout 30s' });
}

/** Whether the output names data of which no disk or backup has a current write. */
const namesLostData = (ledger, output) =>
  ledger.datasets.values().some((dataset) => output.includes(dataset.source) && !ledger.betterCopy(dataset, []));

async function recover(simulation) {
  const { world, ledger, edits } = simulation;
  // Nothing recovers a cluster that has neither a manager nor a backup.
  if (!world.machines.some(({ name }) => name.startsWith('mg')) && ledger.backups.catalog().length === 0) return;
  if (Object.keys(edits).length === 0) return;
  await calmDown(simulation);

  const tried = new Set();
  const untried = (output) => adviceIn(output).find((command) => !tried.has(command));
  let answer = '';
  let deployed;
  for (let round = 0; round < ROUNDS && ledger.violation === null; round += 1) {
    deployed = await simulation.step({ belt: DEPLOY });
    if (deployed.exit === 0) return;

    let belt =
      untried(answer) ?? untried(deployed.output) ?? untried((await simulation.step({ belt: 'swarm status' })).output);
    if (deployed.output.includes('--allow-data-loss') && namesLostData(ledger, deployed.output))
      belt ??= `${DEPLOY} --allow-data-loss`;
    if (belt === undefined) break;
    tried.add(belt);
    const { exit, output } = await simulation.step({ belt });
    answer = exit === 0 ? '' : output;
  }
  ledger.fail('stuck', `belt's advice did not bring ${STACK} back: ${/^belt: (?!warning).*/m.exec(deployed?.output)}`);
}

export const ADVICE_EVENTS = {
  follow: async (simulation) => {
    const [belt] = adviceIn(simulation.trace.findLast((entry) => entry.belt)?.output);
    if (belt !== undefined) await simulation.step({ belt });
  },
  recover,
};
