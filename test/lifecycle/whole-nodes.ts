/** The rule `leftover`: after exit code 0, `belt plan` has nothing to do about the nodes that the command has admitted. */
import { run } from '../../src/cli/run.ts';
import { processes } from './runtime/clock.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';

const INSPECTOR = 'inspector';
/** A node that the operator has added beside the declaration may have other steps, such as its removal. */
const ADMISSION = new Set(['create', 'bootstrap', 'setup', 'join', 'label']);

/** Plans in a copy of the operator's folder, so that the history continues with the folder as it was. */
async function plan(simulation, operator) {
  for (const [file, { text }] of [...files])
    if (file.startsWith(`${ROOT}/${operator}/`)) writeFile(file.replace(`/${operator}/`, `/${INSPECTOR}/`), text);

  const process = simulation.spawn({ operator: INSPECTOR, line: 'plan', shown: new Set(), beforeChange: () => {} });
  const output = (name) => ({ write: (text) => Boolean((process[name] += text)) });
  const terminal = { stdout: output('stdout'), stderr: output('stderr'), stdin: {} };
  const words = ['plan', '--json', '--yes', '--progress=none'];
  process.end(await processes.run(process, () => run(words, terminal, simulation.portsOf(process), '0.3.0')));

  for (const file of [...files.keys()]) if (file.startsWith(`${ROOT}/${INSPECTOR}/`)) files.delete(file);
  return process.stdout === '' ? [] : (JSON.parse(process.stdout).steps ?? []);
}

export async function checkAdmitted(simulation, { operator, line }, nodesBefore) {
  const { world, ledger } = simulation;
  const admitted = world.belt.nodes.flatMap(({ id, name }) => (nodesBefore.has(id) ? [] : name));
  if (admitted.length === 0 || ledger.violation) return;

  const steps = await plan(simulation, operator);
  const removed = steps.flatMap((step) => (step.do === 'destroy' ? step.on : []));
  const isLeft = (name) => admitted.includes(name) && !removed.includes(name);
  const [step] = steps.filter((one) => ADMISSION.has(one.do) && one.on.some(isLeft));
  if (step)
    ledger.fail('leftover', `belt ${line} exited with 0, but belt plan has "${step.do} ${step.on}: ${step.why}"`);
}
