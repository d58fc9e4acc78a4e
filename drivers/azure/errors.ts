/**
 * Azure's failures in belt's words, by HTTP status first: a throttled call and an exhausted quota can carry the same
 * code.
 */
import * as v from 'valibot';
import { BeltError, type ErrorCode, cmd, type HintInput } from '../../src/errors.ts';
import { otherProxy } from '../../src/http/proxy.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { noteFailedRequest } from '../../src/provision/failed-requests.ts';
import { errorBodyOf } from './pipeline.ts';

export const REGISTER_PROVIDERS: HintInput = {
  commands: [
    cmd`az provider register --wait --namespace Microsoft.Network && az provider register --wait --namespace Microsoft.Compute`,
  ],
  verbatim: true,
};

export const OTHER_SIZE: HintInput = { commands: [cmd`belt sizes`], text: 'Try another size or region.' };
const OTHER_ZONE: HintInput = { commands: [cmd`belt sizes`], text: 'Try another zone or size.' };
export const UPGRADE_TRIAL = 'A free trial must be upgraded to pay-as-you-go before Azure raises a limit.';
const MORE_QUOTA = `Request a higher quota from Azure (Usage + quotas), or remove machines. ${UPGRADE_TRIAL}`;
const CHECK_CLIENT = 'Check AZURE_CLIENT_ID and AZURE_CLIENT_SECRET.';

const CODES: Record<string, readonly [ErrorCode, HintInput?]> = {
  SkuNotAvailable: ['driver_capacity', OTHER_SIZE],
  AllocationFailed: ['driver_capacity', OTHER_SIZE],
  ZonalAllocationFailed: ['driver_capacity', OTHER_ZONE],
  OverconstrainedAllocationRequest: ['driver_capacity', OTHER_SIZE],
  OverconstrainedZonalAllocationRequest: ['driver_capacity', OTHER_ZONE],
  QuotaExceeded: ['driver_quota', MORE_QUOTA],
  OperationNotAllowed: ['driver_quota', MORE_QUOTA],
  PublicIPCountLimitReached: [
    'driver_quota',
    `Request more public IP addresses from Azure, or set public_addresses: false. ${UPGRADE_TRIAL}`,
  ],
  AuthorizationFailed: ['driver_auth', 'The service principal requires the Contributor role on the subscription.'],
  AuthenticationFailed: ['driver_auth', CHECK_CLIENT],
  InvalidAuthenticationToken: ['driver_auth', CHECK_CLIENT],
  SubscriptionNotFound: ['driver_auth', 'Check AZURE_SUBSCRIPTION_ID.'],
  ResourceGroupBeingDeleted: ['driver_unavailable', 'Wait until Azure has finished deleting the resource group.'],
  PreconditionFailed: ['driver', { rerun: true }],
  Conflict: ['driver_unavailable'],
  AnotherOperationInProgress: ['driver_unavailable'],
  RetryableErrorDueToAnotherOperation: ['driver_unavailable'],
};

/** What the SDK throws, as far as it is looked at. */
interface Failure {
  readonly name?: string;
  readonly code?: unknown;
  readonly message?: string;
  readonly statusCode?: number;
  readonly request?: { readonly method?: string; readonly url?: string };
  readonly response?: { readonly headers?: { get?(name: string): string | undefined } };
}

/** What kept us from logging in; null where something else failed. */
function loginFailure({ name, message = '' }: Failure): BeltError | null {
  // MSAL says the same of a login server that fails for a moment and of one that knows no such tenant.
  if (/endpoints_resolution_error|network_error/.test(message))
    return new BeltError('driver_unavailable', "Failed to reach Azure's login server for this tenant", {
      hint: otherProxy(process.env) ?? 'Check AZURE_TENANT_ID.',
    });
  // The Azure CLI cannot answer a claims challenge by itself, so the SDK puts the login command into its message.
  const [login] = /az login --claims-challenge [\w+/=]+ --scope [\w:/.-]+(?: --tenant [\w-]+)?/.exec(message) ?? [];
  if (login !== undefined)
    return new BeltError('driver_auth', 'Azure requires a login with multi-factor authentication', {
      hint: { commands: [login.split(' ')], verbatim: true },
    });
  if (name === 'CredentialUnavailableError')
    return new BeltError('config', 'No Azure credentials found, and the Azure CLI is not logged in', {
      hint: askFor('AZURE_TENANT_ID', 'AZURE_CLIENT_ID', 'AZURE_CLIENT_SECRET'),
    });
  if (name === 'AuthenticationRequiredError' || /AADSTS\d+/.test(message))
    return new BeltError('driver_auth', `Azure: ${firstLine(message)}`, {
      hint: {
        commands: [cmd`az login`],
        text: 'Check AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET, or log in with the Azure CLI.',
      },
    });
  return null;
}

/**
 * What a failed call means. PUT, PATCH and DELETE by name may be repeated whatever became of the first, so there is no
 * unknown effect.
 */
export function failureOf(thrown: unknown, signal?: AbortSignal): BeltError {
  if (thrown instanceof BeltError) return thrown;
  const failure = thrown as Failure;
  // A request that takes too long ends as one that was stopped does.
  if (failure.name === 'AbortError')
    return signal?.aborted === false
      ? new BeltError('driver_unavailable', 'Failed to reach Azure: timed out', {
          hint: otherProxy(process.env),
        })
      : new BeltError('interrupted', 'Interrupted during a request to Azure', { cause: signal?.reason });
  const login = loginFailure(failure);
  if (login !== null) return login;
  return answerOf(failure);
}

export function noteFailure(thrown: unknown, { message }: BeltError): void {
  const { request, statusCode: status, response } = thrown as Failure;
  const path = request?.url?.replace(/^.*?\/subscriptions\/[^/]+|\?.*$/g, '');
  const name = path === undefined ? 'a login or a long-running operation' : `${request?.method} ${path}`;
  noteFailedRequest(name, message, { status, id: response?.headers?.get?.('x-ms-request-id') });
}

/** Azure has one code for a quota that is used up and for all that a machine's state or size forbids. */
function meaningOf(code: string, text: string): (typeof CODES)[string] | undefined {
  if (code !== 'OperationNotAllowed') return CODES[code];
  // A machine that is off has no place among them, and gets one where the size is to be had.
  if (/hardware cluster/i.test(text))
    return ['driver', { rerun: true, text: 'Stop the machine with belt stop, then rerun the command.' }];
  return /quota|limit/i.test(text) ? CODES[code] : undefined;
}

/** When to ask again for what Azure holds for a while, ms; null for any other refusal. */
function heldForMs(code: string, text: string): number | null {
  // Another run removes it: the name, interface or address is free when that is over.
  if (/marked for deletion/.test(text)) return 10_000;
  // An interface is kept for 180 seconds for a machine that was asked for with it, also for one that was refused.
  return code === 'NicReservedForAnotherVm' ? 30_000 : null;
}

/** A request that a vCPU quota does not allow. */
export class QuotaRefusal extends BeltError {
  /** `name` is the one in the list of usages: `cores`, `lowPriorityCores` or a size family. */
  readonly quota: { readonly name: string; readonly used: number; readonly required: number };

  constructor(message: string, quota: QuotaRefusal['quota']) {
    super('driver_quota', message, { reason: 'OperationNotAllowed', hint: MORE_QUOTA });
    this.quota = quota;
  }
}

/** A request to a resource provider that the subscription has not registered. */
export class UnregisteredProvider extends BeltError {
  readonly namespace: string;

  constructor(message: string, namespace: string) {
    super('driver_auth', message, { hint: REGISTER_PROVIDERS });
    this.namespace = namespace;
  }
}

/** Refusals whose details Azure gives only in the message. */
function detailedRefusal(code: string, text: string): BeltError | null {
  const [namespace] = /Microsoft\.(Compute|Network)\b/i.exec(text) ?? [];
  if (code === 'MissingSubscriptionRegistration' && namespace !== undefined)
    return new UnregisteredProvider(text, namespace);
  if (/securityType/i.test(text)) return new BeltError('driver', text, { reason: 'SecurityTypeRefused' });
  const pattern = /approved (Total Regional|\w+) Cores quota.*Current Usage: (\d+), Additional Required: (\d+)/i;
  const [, quota, used, required] = pattern.exec(text) ?? [];
  if (quota === undefined) return null;
  const name = { 'Total Regional': 'cores', LowPriority: 'lowPriorityCores' }[quota] ?? quota;
  return new QuotaRefusal(text, { name, used: Number(used), required: Number(required) });
}

const Detail = v.object({ message: v.string() });
const Refusal = v.object({ ...Detail.entries, details: v.fallback(v.array(Detail), []) });
/** Resource Manager wraps an error in `error`. Some providers do not. */
const ErrorBody = v.pipe(
  v.string(),
  v.parseJson(),
  v.union([
    v.pipe(
      v.object({ error: Refusal }),
      v.transform(({ error }) => error),
    ),
    Refusal,
  ]),
);

/** Azure's own message. Where that only refers to the details, the first of them has the cause. */
function messageOf({ request, message }: Failure): string {
  const body = v.safeParse(ErrorBody, errorBodyOf(request));
  if (!body.success) return firstLine(message);
  const [detail] = body.output.details;
  const own = firstLine(body.output.message);
  // The details of a throttled request are JSON.
  const isUseful = detail !== undefined && !detail.message.startsWith('{') && !own.includes(detail.message);
  return isUseful ? `${own} ${firstLine(detail.message)}` : own;
}

/** What Azure said, or that it said nothing. */
function answerOf(failure: Failure): BeltError {
  const status = failure.statusCode;
  // A long-running operation that fails is a plain Error whose text holds the code.
  const code =
    typeof failure.code === 'string' && status !== undefined
      ? failure.code
      : (/has failed\. ([A-Za-z]+)\. /.exec(failure.message ?? '')?.[1] ?? '');
  const text = `Azure: ${code === '' ? '' : `${code}: `}${messageOf(failure) || `HTTP status ${status}`}`;
  if (status === 429) return new BeltError('driver_throttled', text, { retryAfterMs: retryAfterOf(failure) });
  if (status === 401)
    return new BeltError('driver_auth', text, {
      hint: /\bMFA\b/.test(text) ? cmd`az logout && az login` : CHECK_CLIENT,
    });
  const retryAfterMs = heldForMs(code, text);
  if (retryAfterMs !== null) return new BeltError('driver_unavailable', text, { retryAfterMs });
  const detailed = detailedRefusal(code, text);
  if (detailed !== null) return detailed;
  const known = meaningOf(code, text);
  if (known !== undefined) return new BeltError(known[0], text, { reason: code, hint: known[1] });
  if (status !== undefined && status < 500) return new BeltError('driver', text, { reason: code });
  return new BeltError(
    'driver_unavailable',
    status === undefined && code === ''
      ? `Failed to reach Azure: ${String(failure.code ?? firstLine(failure.message))}`
      : text,
    { retryAfterMs: retryAfterOf(failure), hint: status === undefined ? otherProxy(process.env) : undefined },
  );
}

function retryAfterOf(failure: {
  response?: { headers?: { get?(name: string): string | undefined } };
}): number | undefined {
  const seconds = Number(failure.response?.headers?.get?.('retry-after'));
  return Number.isFinite(seconds) && seconds > 0 ? seconds * 1000 : undefined;
}

const firstLine = (text: string | undefined): string =>
  (text ?? 'no message').trim().split('\n')[0]?.slice(0, 400) ?? '';
