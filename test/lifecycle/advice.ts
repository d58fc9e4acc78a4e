/** An operator who does what belt prints. Once the faults have stopped, that must bring every service back. */
import { STACK } from './application.ts';
import { putService } from './world/docker-api.ts';

/** Taking over the lease of a killed colleague takes 90 seconds. */
const DEPLOY = 'deploy --healthy-for 2s --timeout 4m';
const ROUNDS = 30;
/** A command that changes something, up to the end of its line or clause. */
const REPAIR =
  /belt ((?:volume (?:move|restore)|backup restore|disk use|swarm (?:label|activate|rebuild|restore|join)|docker service update|group resume|start|apply|recover)\b.*?)(?=$|[,;)"]|\.(?: |$)| (?:to|keeps|or|and|again|if|first|has|instead)\b)/gm;

/** The commands in belt's output that can run as printed. Those of `next:` come first. */
function adviceIn(output = '') {
  const text = `${/^next: .*/ms.exec(output) ?? ''}\n${output}`.replaceAll(/\(to give it up, .*?\)/g, '');
  return [...text.matchAll(REPAIR)]
    .map(([, command]) => command.replaceAll("'", '').replace(/ --(dry-run|yes|progress=none)/g, ''))
    .filter((command) => !/^backup restore$|--help|<|\b[A-Z]{2,}\b/.test(command));
}

/** `belt docker` is not simulated, so its one suggested use is applied directly. */
async function follow(simulation, belt) {
  const [, constraint, name] = /^docker service update .*--constraint-rm (\S+) (\S+)/.exec(belt) ?? [];
  if (name === undefined) return simulation.step({ belt });

  const spec = structuredClone(simulation.world.docker.services.find(({ Spec }) => Spec.Name === name).Spec);
  const { Placement } = spec.TaskTemplate;
  Placement.Constraints = Placement.Constraints.filter((one) => one !== constraint);
  putService(simulation.world, spec);
  return { exit: 0 };
}

/** A volume without a service can be moved, even if a global service has written it. */
const wasMoved = ({ machine, source }) => machine?.volumes[`${source}.moved`] && !machine.volumes[source]?.data;

/** Ends the faults, and repairs the Compose file. */
async function calmDown(simulation) {
  const { world, ledger, edits } = simulation;
  for (const event of ['power-on', 'free-disks', 'reconnect', 'restic']) await simulation.step({ do: event });
  await simulation.step({ do: 'wait', seconds: 130 });
  for (const [name, edit] of Object.entries(edits)) {
    // A cluster restore can bring back the service as it was before its volume was renamed.
    const deployed = world.docker.services.find(({ Spec }) => Spec.Name === `${STACK}_${name}`);
    const sources =
      deployed?.Spec.TaskTemplate.ContainerSpec.Mounts?.map(({ Source }) => Source) ??
      [...ledger.datasets.values()].filter(({ service }) => service === name).map(({ source }) => source);
    const isRenamed = sources.some((source) => source?.endsWith('2'));
    // belt moves neither a bind mount nor a global service's data, so the file must allow the node that has it.
    const isOnManager =
      ['files', 'logs'].includes(name) &&
      ledger.datasets.values().some((one) => one.service === name && one.node?.startsWith('mg') && !wasMoved(one));
    Object.assign(edit, {
      crashes: false,
      role: isOnManager ? 'manager' : edit.role,
      constraint: null,
      replicas: 1,
      suffix: isRenamed ? '2' : '',
      autoscale: undefined,
    });
    if (edit.migration?.fails) delete edit.migration;
  }
}

/** A restore can bring back a node that an operator had drained. Returns belt's output if no worker is left. */
async function provideNodes(simulation) {
  const { world } = simulation;
  if (!world.leader) return '';
  for (const { name, availability } of world.belt.nodes)
    if (availability !== 'active' && world.named(name)) await simulation.step({ belt: `swarm activate ${name}` });

  if (world.belt.nodes.some((node) => node.role === 'worker' && world.hostOf(node))) return '';
  return (await simulation.step({ belt: 'apply --timeout 3m --drain-timeout 30s' })).output;
}

/** Whether the output names data of which no disk or backup has a current write, or that the operator has given up. */
function namesLostData(ledger, output) {
  const named = [...ledger.datasets.values()].filter(({ source }) => output.includes(source));
  // belt cannot know that a node was destroyed before its task had started.
  const wasNeverUsed =
    named.length === 0 &&
    /copy of .* which is down|no longer in the swarm|is stopped until belt backup restore/.test(output);
  return wasNeverUsed || named.some((dataset) => dataset.isWaived || !ledger.betterCopy(dataset, []));
}

/** belt takes a new service for the successor of a removed one that mounted the same path. The operator knows better. */
const switchesFromRemoved = ({ ledger, edits }, { output }) =>
  ledger.datasets.values().some(({ service, source }) => !edits[service] && output.includes(`from volume ${source},`));

async function recover(simulation) {
  const { world, ledger, edits } = simulation;
  // Nothing recovers a cluster that has neither a manager nor a backup.
  if (
    !world.machines.some(({ name, nodeId }) => name.startsWith('mg') && nodeId) &&
    ledger.backups.catalog().length === 0
  )
    return;
  if (Object.keys(edits).length === 0) return;
  await calmDown(simulation);

  const tried = new Set();
  const untried = (output) => adviceIn(output).find((command) => !tried.has(command));
  const refused = [];
  let answer = '';
  let deployed;
  for (let round = 0; round < ROUNDS && ledger.violation === null; round += 1) {
    answer += await provideNodes(simulation);
    deployed = await simulation.step({ belt: DEPLOY });
    if (deployed.exit === 0) return;

    let belt =
      untried(answer) ?? untried(deployed.output) ?? untried((await simulation.step({ belt: 'swarm status' })).output);
    const hasAbandoned = simulation.trace.some((entry) => entry.belt?.includes('--abandon'));
    const isGivenUp =
      hasAbandoned || namesLostData(ledger, deployed.output) || switchesFromRemoved(simulation, deployed);
    if (deployed.output.includes('--allow-data-loss') && isGivenUp) belt ??= `${DEPLOY} --allow-data-loss`;
    if (belt === undefined) break;
    tried.add(belt);
    const { exit, output } = await follow(simulation, belt);
    answer = exit === 0 ? '' : output;
    // Operators know where their backups are, even if their folder does not.
    if (answer.includes('specify their destination with --from'))
      answer = 'belt backup restore latest --from @bucket --create\n';
    if (answer.includes('never received the complete data')) await follow(simulation, `${DEPLOY} --allow-data-loss`);
    if (answer.includes('the backup anyway, pass --overwrite')) answer = `belt ${belt} --overwrite\n`;
    if (answer.includes('pass --force to accept')) answer = `belt ${belt} --force\n`;
    // A command that was refused may work now.
    if (exit === 0) for (const command of refused.splice(0)) tried.delete(command);
    else refused.push(belt);
  }
  ledger.fail('stuck', `belt's advice did not bring ${STACK} back: ${/^belt: (?!warning).*/m.exec(deployed?.output)}`);
}

export const ADVICE_EVENTS = {
  follow: async (simulation) => {
    const [belt] = adviceIn(simulation.trace.findLast((entry) => entry.belt)?.output);
    if (belt !== undefined) await follow(simulation, belt);
  },
  recover,
};
