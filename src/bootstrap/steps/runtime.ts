import { assert, BeltError, isBeltError } from '../../errors.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import { renderShell } from '../../files/template.ts';
import { deliverRuntime } from '../deliver-runtime.ts';
import type { DesiredState } from '../desired-state.ts';
import type { Facts } from '../facts.ts';
import { describeDownload, type FailedDownload, offlineHint } from '../runtime-program.ts';
import type { BootstrapStep } from '../step.ts';

/** The Node.js runtime: a link, or 40 MB from a seed or from here. */
export const runtime: BootstrapStep = {
  id: 'runtime',
  check: (facts, wanted) => {
    const has = facts.runtime;
    if ('link' in wanted.runtime)
      return has !== null && 'link' in has && has.link === wanted.runtime.link ? null : 'link Node.js';
    if (has !== null && 'sha256' in has && has.sha256 === wanted.runtime.sha256) return null;
    return has === null ? 'install Node.js' : 'replace Node.js';
  },
  exchange: (facts, wanted, { machine, seeds, archiveOf, signal }) =>
    wanted.delivery !== 'send'
      ? null
      : async (conversation) => {
          const place = machine.datacenter;
          const archive = await archiveOf(facts);
          const isSeed = await deliverRuntime(conversation, seeds, {
            archive,
            machine,
            place,
            address: ownAddress(machine),
            signal,
          }).catch((error: unknown) => {
            throw explainSubstitute(error, wanted);
          });
          return isSeed ? () => seeds.drained(place) : null;
        },
  act: (_facts, wanted) => {
    assert('link' in wanted.runtime, 'a runtime that is sent is delivered before');
    return { script: renderShell('bootstrap/runtime-link.sh', { target: wanted.runtime.link }), payload: [] };
  },
};

function failedDownloadOf(wanted: DesiredState): FailedDownload | undefined {
  return 'link' in wanted.runtime ? undefined : wanted.runtime.failedDownload;
}

/** Warns if the machine may end up without the pinned runtime. */
export function runtimeWarnings(facts: Facts, wanted: DesiredState): string[] {
  const download = failedDownloadOf(wanted);
  if (download === undefined) return [];

  const result = runtime.check(facts, wanted) === null ? 'keeps its Node.js' : "gets this computer's Node.js";
  return [`${describeDownload(download)}. The machine ${result}. Pass that package to belt bootstrap with --runtime.`];
}

/** A rerun would upload the same substitute, so the error has to name the way to the pinned runtime. */
function explainSubstitute(error: unknown, wanted: DesiredState): unknown {
  const download = failedDownloadOf(wanted);
  if (download === undefined || !isBeltError(error, 'remote_command')) return error;

  const message = `${error.message}. belt tried this computer's Node.js as a substitute. ${describeDownload(download)}`;
  const { machine } = wanted;
  return new BeltError(error.code, message, { machine, cause: error, hint: offlineHint(download, machine) });
}
