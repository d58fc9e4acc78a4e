/**
 * Reads the active profile of the AWS CLI with the SDK: a key, SSO, an assumed role or a credential process. The SDK's
 * default chain is not used, because it ends with the instance role, which belt uses only on request.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { interruption, within } from '../../concurrency/clock.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { StoreKey } from '../../files/object-store.ts';
import { httpAgents } from '../../http/proxy.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { silenceAwsWarning } from '../../http/aws-warning.ts';

export interface AwsProfile {
  readonly name: string;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
  readonly caBundle: string | undefined;
  /** Renews temporary credentials before they expire. Rejects with `config`. */
  readonly key: () => Promise<StoreKey>;
}

/** A credential process may wait for the user, ms. */
const CREDENTIALS_MS = 120_000;

/** Undefined if there is no default profile. Throws `config` if `AWS_PROFILE` names a missing one. */
export async function readAwsProfile(ws: WorkspaceView): Promise<AwsProfile | undefined> {
  const chosen = ws.ports.env['AWS_PROFILE']?.trim();
  const name = chosen || 'default';
  const files = {
    filepath: awsFile(ws, 'AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
    configFilepath: awsFile(ws, 'AWS_CONFIG_FILE', 'config'),
  };
  if (!chosen && !Object.values(files).some((file) => existsSync(file))) return undefined;

  const { parseKnownFiles } = await import('@smithy/core/config');
  const sections = await parseKnownFiles({ ...files, ignoreCache: true });
  const settings = sections[name];
  if (settings === undefined && !chosen) return undefined;
  if (settings === undefined)
    throw new BeltError('config', `AWS profile ${name} not found (AWS_PROFILE)`, {
      hint: cmd`aws configure list-profiles`,
    });

  silenceAwsWarning();
  const { fromIni } = await import('@aws-sdk/credential-provider-ini');
  const agents = httpAgents('https://sts.amazonaws.com', ws.ports.env);
  const requestHandler = {
    requestTimeout: 30_000,
    throwOnRequestTimeout: true,
    httpsAgent: agents.https,
  };
  const provider = fromIni({ ...files, ignoreCache: true, profile: name, clientConfig: { requestHandler } });
  const usesSso = 'sso_session' in settings || 'sso_start_url' in settings;

  const key = async (): Promise<StoreKey> => {
    try {
      const found = await beforeDeadline(provider(), within(CREDENTIALS_MS, ws.signal));
      return { id: found.accessKeyId, secret: found.secretAccessKey, token: found.sessionToken };
    } catch (cause) {
      if (ws.signal.aborted) throw interruption(ws.signal);
      throw new BeltError(
        'config',
        `No credentials from AWS profile ${name}: ${(cause as Error).message.slice(0, 300)}`,
        {
          cause,
          hint: {
            commands: [usesSso ? cmd`aws sso login --profile ${name}` : cmd`aws configure list --profile ${name}`],
            text: 'To use another key, set BELT_BACKUP_ACCESS_KEY_ID and BELT_BACKUP_SECRET_ACCESS_KEY.',
            verbatim: true,
          },
        },
      );
    }
  };
  const endpoint = sections[`services.${settings['services']}`]?.['s3.endpoint_url'] ?? settings['endpoint_url'];
  return { name, endpoint, region: settings['region'], caBundle: settings['ca_bundle'], key };
}

function awsFile({ ports: { env, cwd } }: WorkspaceView, variable: string, name: string): string {
  const file = env[variable] || `~/.aws/${name}`;
  return path.resolve(cwd, file.replace(/^~(?=\/)/, env['HOME'] ?? ''));
}

/** The SDK's providers accept no signal. */
function beforeDeadline<T>(work: Promise<T>, deadline: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(new Error('timed out'));
    deadline.addEventListener('abort', giveUp);
    work.then(resolve, reject).finally(() => deadline.removeEventListener('abort', giveUp));
  });
}
