/** EC2's failures in belt's words, by the code EC2 gives (its error list) wherever that is specific. */
import { BeltError, type ErrorCode, cmd, type HintInput } from '../../src/errors.ts';
import { otherProxy } from '../../src/http/proxy.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';

/** `nothing`: the call had no effect; `unknown`: it may have had one and must be looked up before it is made again. */
export interface Failure {
  readonly error: BeltError;
  readonly effect: 'nothing' | 'unknown';
  /** EC2's own code, empty where there was no answer. */
  readonly ec2Code: string;
}

/** The `reason` of a refusal of an instance type on the free plan. */
export const FREE_PLAN = 'FreeTierRestrictionError';
/** The `reason` of a refusal of a device name that another volume has. EC2 has no code of its own for it. */
export const DEVICE_TAKEN = 'DeviceNameInUse';
/** The `reason` of a denial by the account's organization. Only the message tells it from one by an IAM policy. */
export const DENIED_BY_ORGANIZATION = 'ServiceControlPolicy';

const CODES: Record<string, readonly [ErrorCode, HintInput | null]> = {
  RequestLimitExceeded: ['driver_throttled', null],
  Throttling: ['driver_throttled', null],
  ThrottlingException: ['driver_throttled', null],
  InternalError: ['driver_unavailable', null],
  Unavailable: ['driver_unavailable', null],
  ServiceUnavailable: ['driver_unavailable', null],
  ConcurrentTagAccess: ['driver_unavailable', null],
  // What was just made is unknown to other calls for a moment.
  'InvalidInstanceID.NotFound': ['driver_unavailable', null],
  'InvalidGroup.NotFound': ['driver_unavailable', 'Check that security_groups lists groups in this region.'],
  'InvalidKeyPair.NotFound': ['driver_unavailable', null],
  IncorrectInstanceState: ['driver_unavailable', null],
  InsufficientInstanceCapacity: [
    'driver_capacity',
    { commands: [cmd`belt sizes`], text: 'Try another zone or size, or set fallback_zones or fallback_types.' },
  ],
  InsufficientFreeAddressesInSubnet: ['driver_capacity', 'Use more zones. Each subnet holds about 4,000 machines.'],
  Unsupported: [
    'driver_capacity',
    { commands: [cmd`belt sizes`], text: 'The size is not offered in this zone. Try another zone or size.' },
  ],
  UnfulfillableCapacity: ['driver_capacity', { commands: [cmd`belt sizes`], text: 'Try another zone or size.' }],
  SpotMaxPriceTooLow: ['driver_capacity', 'The spot price is above the limit. Try without --spot.'],
  InstanceLimitExceeded: [
    'driver_quota',
    'Request a higher quota from AWS (Service Quotas, L-1216C47A), or remove machines.',
  ],
  VcpuLimitExceeded: [
    'driver_quota',
    'Request a higher vCPU quota from AWS (Service Quotas, L-1216C47A), or remove machines.',
  ],
  VolumeLimitExceeded: ['driver_quota', 'Request a higher EBS storage quota from AWS (Service Quotas).'],
  MaxSpotInstanceCountExceeded: ['driver_quota', 'Request a higher spot quota from AWS, or try without --spot.'],
  [FREE_PLAN]: ['driver_capacity', cmd`aws freetier upgrade-account-plan --account-plan-type PAID`],
  PendingVerification: [
    'driver_auth',
    {
      rerun: true,
      text: 'AWS is still verifying the account. Rerun the command after the confirmation email arrives.',
    },
  ],
  'AuthFailure.ServiceLinkedRoleCreationNotPermitted': [
    'driver_auth',
    cmd`aws iam create-service-linked-role --aws-service-name spot.amazonaws.com`,
  ],
  AuthFailure: ['driver_auth', "Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and this computer's clock."],
  UnauthorizedOperation: ['driver_auth', 'Check that the IAM policy allows this action.'],
  // Elastic Load Balancing's codes. A target group stays in use for a moment after its listener is deleted.
  AccessDenied: [
    'driver_auth',
    { commands: [cmd`belt controller policy`], text: 'Check that the IAM policy allows this action.' },
  ],
  ResourceInUseException: ['driver_unavailable', null],
  TooManyLoadBalancersException: ['driver_quota', 'Request a higher quota of Network Load Balancers from AWS.'],
  InvalidClientTokenId: ['driver_auth', 'Check AWS_ACCESS_KEY_ID.'],
  SignatureDoesNotMatch: ['driver_auth', 'Check AWS_SECRET_ACCESS_KEY.'],
  // What EC2 says of a session token that has expired; other services say ExpiredToken.
  RequestExpired: [
    'driver_auth',
    "Renew the credentials if they are temporary. Otherwise, check this computer's clock.",
  ],
  // What a run before this one asked for, with settings that have changed since.
  IdempotentParameterMismatch: ['driver', { rerun: true, text: 'Rerun the command to create the missing machines.' }],
  OptInRequired: ['driver_auth', 'The account has not opted in to this region or image.'],
  ExpiredToken: ['driver_auth', 'The session token has expired. Get a new one.'],
};

/** What the SDK throws, as far as it is looked at. */
interface Thrown {
  readonly name?: string;
  readonly message?: string;
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
}

/** Codes of Node.js for calls that never began. */
const UNREACHED = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN']);

/** What EC2 said. `Unknown` is the SDK's word for a page of a proxy. */
function textOf({ name = '', message = '', $metadata }: Thrown): string {
  const said = message === 'Unknown' ? `status ${$metadata?.httpStatusCode}` : `${name}: ${message}`;
  return `EC2: ${said}`.slice(0, 500);
}

/** What a failed call means. */
export function failureOf(thrown: unknown, region?: string): Failure {
  const failure = thrown as Thrown;
  const nothing = (ec2Code: string, error: BeltError): Failure => ({ effect: 'nothing', ec2Code, error });
  if (failure.name === 'AbortError')
    return {
      effect: 'unknown',
      ec2Code: '',
      error: new BeltError('interrupted', 'Interrupted during a request to EC2', { cause: thrown }),
    };
  if (failure.name === 'CredentialsProviderError') {
    const hint = askFor('AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY');
    return nothing('', new BeltError('config', 'No AWS credentials found', { hint }));
  }
  const status = failure.$metadata?.httpStatusCode;
  // RunInstances has no code of its own for this refusal.
  const isNotFree = /instance type is not eligible for Free Tier/i.test(failure.message ?? '');
  const code = isNotFree ? FREE_PLAN : (failure.name ?? '');
  const text = textOf(failure);
  if (/Attachment point \S+ is already in use/.test(text))
    return nothing(code, new BeltError('driver', text, { reason: DEVICE_TAKEN }));
  if (code === 'UnauthorizedOperation' && /service control policy/.test(failure.message ?? '')) {
    const hint = `A service control policy denies this in ${region ?? 'this region'}. Use another region, or change that policy.`;
    return nothing(code, new BeltError('driver_auth', text, { reason: DENIED_BY_ORGANIZATION, hint }));
  }
  const known = CODES[code];
  if (known !== undefined)
    return nothing(code, new BeltError(known[0], text, { reason: code, hint: known[1] ?? undefined }));
  // EC2 has a code for it; a proxy before it has this status.
  if (status === 429) return nothing('', new BeltError('driver_throttled', 'EC2: status 429'));
  if (status === 401) return nothing(code, new BeltError('driver_auth', text, { reason: code }));
  if (status !== undefined && status >= 400 && status < 500)
    return nothing(code, new BeltError('driver', text, { reason: code }));
  return noAnswer(failure.code ?? code, status, region);
}

function noAnswer(code: string, status: number | undefined, region: string | undefined): Failure {
  const place = region === undefined ? '' : ` in ${region}`;
  const why = `Failed to reach EC2${place}: ${code}${status === undefined ? '' : ` (status ${status})`}`;
  const hint = status === undefined ? otherProxy(process.env) : undefined;
  const error = new BeltError('driver_unavailable', why, { hint });
  return { effect: UNREACHED.has(code) ? 'nothing' : 'unknown', ec2Code: '', error };
}

/** The quota that the text of a `VcpuLimitExceeded` names. EC2's API has no other way to read it. */
export function vcpuLimitIn(text: string): number | undefined {
  const digits = /vCPU limit of (\d{1,9})\b/.exec(text)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
