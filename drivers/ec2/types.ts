/** The types EC2 offers. */
import type * as Sdk from '@aws-sdk/client-ec2';
import type { MachineType } from '../../src/machines/machine.ts';
import { bySize } from '../../src/provision/sizes.ts';
import type { Ec2Region } from './api.ts';

/** Still called current by EC2, and dearer and slower than what followed; who wants one names it. */
const SUPERSEDED = /^t2\./;
const WANTED = {
  'current-generation': 'true',
  'processor-info.supported-architecture': 'x86_64 arm64',
  'bare-metal': 'false',
};

/**
 * What an amount of memory means. Prices are not in this API, and others of the same memory cost up to three times as
 * much: those with one fast vCPU, with large disks, with GPUs. Of each family here all have two vCPUs or more.
 */
const PLAIN = /^(t3|m5|m[56]a|m\d+i(-flex)?|t4g|m\d+g)\./;
/** Beyond it those that are made for memory are the cheaper ones, MB. */
const PLAIN_MAX_MB = 512 * 1024;

/** A `g` after the generation marks a Graviton processor. This also covers types that the list omits. */
export const isArmType = (name: string): boolean => /^(a1\.|[a-z]+\d+g)/.test(name);

export interface Ec2Type extends MachineType {
  /** Whether an account on the free plan may launch it. */
  readonly isFree: boolean;
}

/** Smallest first. With `freePlan`, an amount of memory means an eligible type wherever one is large enough. */
export async function listTypes(region: Ec2Region, signal: AbortSignal, freePlan = false): Promise<Ec2Type[]> {
  const Filters = Object.entries(WANTED).map(([Name, value]) => ({ Name, Values: value.split(' ') }));
  const command = new region.sdk.DescribeInstanceTypesCommand({ Filters, MaxResults: 100 });
  const { InstanceTypes = [] } = await region.describe<Sdk.DescribeInstanceTypesCommandOutput>(command, signal);
  const table = InstanceTypes.flatMap(({ InstanceType: name, MemoryInfo, VCpuInfo, FreeTierEligible }): Ec2Type[] => {
    const memoryMb = MemoryInfo?.SizeInMiB;
    const vcpus = VCpuInfo?.DefaultVCpus;
    if (name === undefined || SUPERSEDED.test(name) || memoryMb === undefined || vcpus === undefined) return [];
    const isFree = FreeTierEligible === true;
    const isSpecial = freePlan ? !isFree : !PLAIN.test(name) || memoryMb > PLAIN_MAX_MB;
    return [
      {
        name,
        memoryMb,
        vcpus,
        pricePerHour: null,
        regions: null,
        isSpecial,
        isFree,
        ...(isArmType(name) ? { isArm: true } : {}),
      },
    ];
  });
  return bySize(table, 't3.') as Ec2Type[];
}
