/** What an operator agrees to lose. A flag only covers the data that the command names, or that belt prints. */
import { STACK } from './application.ts';
import { IN_BACKUP } from './ledger.ts';
import { disksIn } from './world/cloud-disks.ts';
import { pinLabel } from '../../src/planning/volumes/pin-label.ts';

const isForced = ({ line }) => /--force|--allow-data-loss/.test(line);

/** belt shortens the names of anonymous volumes. */
const mentions = (text, name) =>
  name.length === 64 ? text.includes(name.slice(0, 12)) : new RegExp(`${name}(?![\\w-]|\\.\\w)`).test(text);

/** Call this when a command starts. */
export function consentByArguments(process, ledger) {
  const { line, words } = process;
  const isLabeled = ({ source }) => line.includes(`${pinLabel(source)}=`) || line.includes(`belt.volume.${source}=`);
  if (line.startsWith('swarm label')) ledger.waive(isLabeled, words[2]);
  if (line.startsWith('disk use') && !words.includes('--as')) chooseDisk(process, ledger);
  if (line.startsWith('deploy')) ledger.waive((dataset) => choosesOtherVolume(process, dataset, ledger));
  if (line.startsWith('disk rm') && isForced(process)) giveUpDisk(words[2], ledger);
  if (!line.startsWith('volume rm') || !isForced(process)) return;

  // The name of a volume that was renamed stands for the renamed copy.
  process.removable = ledger.world.named(words[4])?.volumes[words[2]] ? words[2] : `${words[2]}.superseded`;
  const others = ledger
    .copies()
    .filter(({ name, machine, data }) => name === words[2] && !words.includes(machine.name) && ledger.isCurrent(data));
  ledger.waive(({ key, source }) => source === words[2] && !others.some(({ data }) => data.dataset === key));
}

/** `stack rm` prints that only a mount of the same name gets the data. The new file names another existing volume. */
function choosesOtherVolume({ compose, servicesAtStart }, { key, service, source }, { world }) {
  const mount = compose.services[service]?.volumes.find(({ target }) => key.includes(`:${target}`));
  const name = `${STACK}_${mount?.source}`;
  const isRemoved = !servicesAtStart.some((one) => one.endsWith(`_${service}`));
  return isRemoved && compose.name === STACK && name !== source && world.machines.some(({ volumes }) => volumes[name]);
}

const diskNamed = (name, { world }) =>
  disksIn(world).find(({ key, volume }) => key.startsWith(name) || volume === name) ??
  disksIn(world).find(({ key }) => world.machines.some(({ volumes }) => volumes[name]?.key === key));

/** The service may start on the chosen disk, or on the former data if the command fails. */
function chooseDisk(process, ledger) {
  const { data } = diskNamed(process.words[2], ledger) ?? {};
  if (data) ledger.choose(process, ledger.datasets.get(data.dataset), data.rows);
}

function giveUpDisk(name, ledger) {
  const { data } = diskNamed(name, ledger) ?? {};
  if (data && ledger.isCurrent(data)) ledger.waive(({ key }) => key === data.dataset);
}

/** Call this with each warning. A stack with a new name, and a detached cluster, need no flag to leave data behind. */
export function consentByWarning(process, text, ledger) {
  const { line, compose } = process;
  const isAccepted = /^(deploy|stack rollback) /.test(line) && (isForced(process) || compose.name !== STACK);
  const givesUpDisk = line.startsWith('backup restore') && isForced(process) && text.includes('another data directory');
  if (isAccepted || givesUpDisk || line.startsWith('cluster detach'))
    ledger.waive(({ source }) => source && mentions(text, source));

  const fresh = /Volume [^_]+_(\S+) is new/.exec(text)?.[1];
  if (fresh !== undefined) ledger.waive((dataset) => isNewApplication(process, dataset, fresh));
}

/** A new service is another application if the old one still runs in its own stack, or had another Compose key. */
function isNewApplication({ compose, servicesAtStart }, { service, source }, key) {
  if (servicesAtStart.includes(`${compose.name}_${service}`)) return false;
  const isRenamed =
    compose.services[service]?.volumes.some((one) => one.source === key) && source !== `${STACK}_${key}`;
  return isRenamed || servicesAtStart.includes(`${STACK}_${service}`);
}

/** Whether the command may delete the only copy in `place`. */
export function mayDelete(process, place) {
  const { line, words, stdout, stderr } = process;
  if (!isForced(process)) return false;
  if (place === IN_BACKUP) return line.startsWith('backup rm');

  const [name, node] = place.split(' on ');
  if (line.startsWith('volume rm')) return words.includes(node) && name === process.removable;
  if (line.startsWith('rm ')) return [node, `${node}-lost`].includes(words[1]);
  const isAbout = (text) => mentions(text, node) && (mentions(text, name) || /may hold data|and \d+ more/.test(text));
  return line.startsWith('apply') && (stdout + stderr).split('\n').some(isAbout);
}
