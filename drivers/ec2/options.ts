/** The `ec2:` block of the configuration, checked before the first call. */
import * as v from 'valibot';

import { count } from '../../src/machines/count-option.ts';
import { FIREWALL_KEYS } from '../../src/machines/firewall-options.ts';
import { Destination, hasEffect, selectsAccount, IMAGE_EFFECT } from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';
import type { RegionFacts } from '../../src/provision/outages.ts';

const instanceProfile = (who: string) =>
  v.optional(
    v.pipe(
      v.string(),
      v.regex(
        /^(arn:aws[a-z-]*:iam::\d{12}:instance-profile\/([\w+=,.@-]+\/)*)?[\w+=,.@-]{1,128}$/,
        'must be the name or ARN of an IAM instance profile',
      ),
      hasEffect({ first: 'tell', does: `gives new ${who} the IAM role of` }),
    ),
  );

const Name = v.pipe(v.string(), v.minLength(1), v.maxLength(255));
const Region = v.pipe(v.string(), v.regex(/^[a-z]{2}(-[a-z]+)+-\d$/, 'must be a region such as eu-west-1'));

export const Ec2Options = v.strictObject({
  /** Static credentials; left out, the AWS SDK's own chain is asked (environment, profile, instance role). */
  access_key_id: v.optional(v.pipe(Name, selectsAccount)),
  secret_access_key: v.optional(Name),
  session_token: v.optional(v.pipe(v.string(), v.minLength(1))),
  region: v.optional(Region, 'us-east-1'),
  /** Regions that are searched for machines; left out: every region the account has enabled. */
  regions: v.optional(v.pipe(v.array(Region), v.minLength(1))),
  /** An image ID, or a system whose newest image in the region is used. */
  image: v.optional(
    v.pipe(
      v.string(),
      v.regex(
        /^(ami-[0-9a-f]{8,17}|debian-13|ubuntu-24\.04)$/,
        'must be an AMI ID such as ami-0123456789abcdef0, debian-13 or ubuntu-24.04',
      ),
      hasEffect(IMAGE_EFFECT),
    ),
    'debian-13',
  ),
  /** Left out: `admin` for Debian's images, and `ubuntu` for others. */
  ssh_user: v.optional(SshUser),
  /** A key pair of the account that may log in besides the cluster's own. */
  ssh_key_fingerprint: v.optional(Name),
  /** A subnet to use instead of the default VPC's. */
  subnet: v.optional(v.pipe(v.string(), v.regex(/^subnet-[0-9a-f]{8,17}$/))),
  ...FIREWALL_KEYS,
  /** False: no security group of ours; give `security_groups`. */
  firewall: v.optional(v.boolean(), true),
  security_groups: v.optional(v.array(v.pipe(v.string(), v.regex(/^sg-[0-9a-f]{8,17}$/))), []),
  /** False: private addresses only; such machines are reached by `ssh_proxy`, and need a NAT gateway or a proxy. */
  public_addresses: v.optional(v.boolean(), true),
  /** Root disk in GB; left out: the image's own. */
  disk_gb: v.optional(v.pipe(v.number(), v.integer(), v.minValue(8), v.maxValue(16_384))),
  /** The IAM instance profile, by name or ARN, whose role new machines get. */
  instance_profile: instanceProfile('machines'),
  /** The profile that new managers get instead. */
  manager_instance_profile: instanceProfile('managers'),
  /** Network hops that replies of the metadata service travel. With 2, every container can use the machine's role. */
  metadata_hop_limit: v.optional(count(1, 64), 1),
  /** Whether burstable types are throttled or billed above their baseline; left out: the account's default. */
  cpu_credits: v.optional(v.picklist(['standard', 'unlimited'], 'must be standard or unlimited')),
  /** The account is on the free plan: amounts of memory mean the types that the plan includes. */
  free_plan: v.optional(v.boolean(), false),
  /** Whether another zone, and which other sizes, may be tried when the first has no capacity. */
  fallback_zones: v.optional(v.boolean(), false),
  fallback_types: v.optional(v.array(Name), []),
  /** True: a batch of up to 100 machines starts whole or not at all; false: as many as there is room for. */
  whole_batches: v.optional(v.boolean(), false),
  /** Multiplies the refill of every rate limit: an account's raised limits, 1 is AWS's default. */
  limit_scale: v.optional(v.pipe(v.number(), v.minValue(0.01), v.maxValue(1000)), 1),
  endpoint: v.optional(Destination),
});
/** The block, and the regions where the cluster has recorded or ordered something. */
export type Ec2Options = Omit<v.InferOutput<typeof Ec2Options>, 'image'> & { image?: string | undefined } & RegionFacts;

/** Which environment variable gives which key, first found first. */
export const ENVIRONMENT = {
  access_key_id: ['AWS_ACCESS_KEY_ID'],
  secret_access_key: ['AWS_SECRET_ACCESS_KEY'],
  session_token: ['AWS_SESSION_TOKEN'],
  region: ['AWS_REGION', 'AWS_DEFAULT_REGION'],
  image: ['AWS_AMI'],
  ssh_user: ['AWS_SSH_USER'],
  subnet: ['AWS_SUBNET_ID'],
  endpoint: ['AWS_ENDPOINT_URL_EC2', 'AWS_ENDPOINT_URL'],
} as const satisfies Partial<Record<keyof Ec2Options, readonly string[]>>;
