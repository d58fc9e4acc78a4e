import { assert, BeltError, isBeltError } from '../../errors.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { renderShell } from '../../files/template.ts';
import type { Conversation } from '../conversation.ts';
import { deliverRuntime } from '../deliver-runtime.ts';
import type { DesiredState } from '../desired-state.ts';
import type { Facts } from '../facts.ts';
import { downloadScript } from '../runtime-download.ts';
import { installLibatomic } from '../runtime-library.ts';
import { describeDownload, type FailedDownload, offlineHint } from '../runtime-program.ts';
import type { BootstrapStep, Exchanged, StepTools } from '../step.ts';
import { TRANSFER_MS } from '../upload-parts.ts';

/** The Node.js runtime: a link, or 60 MB from the npm registry, from a seed or from this computer. */
export const runtime: BootstrapStep = {
  id: 'runtime',
  check: (facts, wanted) => {
    const has = facts.runtime;
    if ('link' in wanted.runtime)
      return has !== null && 'link' in has && has.link === wanted.runtime.link ? null : 'link Node.js';
    if (has !== null && 'sha256' in has && has.sha256 === wanted.runtime.sha256) return null;

    const does = has === null ? 'install Node.js' : 'replace Node.js';
    return facts.lacksLibatomic ? `${does}, install libatomic` : does;
  },
  exchange: (facts, wanted, tools) =>
    wanted.delivery === 'send' ? (conversation) => install(conversation, facts, wanted, tools) : null,
  act: (_facts, wanted) => {
    assert('link' in wanted.runtime, 'a runtime that is sent is delivered before');
    return { script: renderShell('bootstrap/runtime-link.sh', { target: wanted.runtime.link }), payload: [] };
  },
};

async function install(
  conversation: Conversation,
  facts: Facts,
  wanted: DesiredState,
  { machine, seeds, downloadOf, archiveOf, signal, onStep }: StepTools,
): Promise<Exchanged> {
  if (facts.lacksLibatomic) await installLibatomic(conversation, facts, wanted, { signal, onStep });

  const download = await downloadOf(facts.arch);
  if (download !== null) {
    await conversation.send(downloadScript({ ...download, proxy: wanted.engine.proxy }));
    const { word } = await conversation.until(['done', 'unfetched'], TRANSFER_MS, signal);
    if (word === 'done') return {};
  }

  const place = machine.datacenter;
  const archive = await archiveOf(facts);
  const { failedDownload } = archive;
  const delivery = { archive, machine, place, address: ownAddress(machine), signal };
  const isSeed = await deliverRuntime(conversation, seeds, delivery).catch((error: unknown) => {
    throw explainSubstitute(error, machine.name, failedDownload);
  });
  return {
    keepOpen: isSeed ? () => seeds.drained(place) : undefined,
    notes: failedDownload === undefined ? [] : [unpinnedWarning(failedDownload, "gets this computer's Node.js")],
  };
}

const unpinnedWarning = (download: FailedDownload, result: string): string =>
  `${describeDownload(download)}. The machine ${result}. Pass that package to belt bootstrap with --runtime.`;

/** Warns if the machine keeps another runtime than the pinned one. */
export function runtimeWarnings(wanted: DesiredState): string[] {
  const download = 'link' in wanted.runtime ? undefined : wanted.runtime.failedDownload;
  return download === undefined ? [] : [unpinnedWarning(download, 'keeps its Node.js')];
}

/** A rerun would upload the same substitute, so the error has to name the way to the pinned runtime. */
function explainSubstitute(error: unknown, machine: string, download: FailedDownload | undefined): unknown {
  if (download === undefined || !isBeltError(error, 'remote_command')) return error;

  const message = `${error.message}. belt tried this computer's Node.js as a substitute. ${describeDownload(download)}`;
  return new BeltError(error.code, message, { machine, cause: error, hint: offlineHint(download, machine) });
}
