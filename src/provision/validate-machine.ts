/** Validates machine names and addresses from a cloud. Lists keep an invalid name, so the machine can be destroyed. */
import type { Machine } from '../machines/machine.ts';
import { parseAddress } from '../net/addresses.ts';
import { nameProblem } from '../range/names.ts';
import { cidr, contains, requireCidr } from '../net/cidr.ts';
import { type CreateOrder, type Created, type Driver, ListedInPart } from './driver.ts';
import { withBaseImage } from '../machines/base-image.ts';

/** Blocks without machines: this host, link-local with the clouds' metadata services, multicast and reserved. */
const RESERVED_BLOCKS = ['0.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'].map(requireCidr);

/** Wraps a driver to validate the machines that it returns. */
export function checkedDriver(driver: Driver): Driver {
  const { asListed } = driver;
  return {
    name: driver.name,
    abilities: driver.abilities,
    validate: (signal, image, regions) => driver.validate(signal, image, regions),
    verifyWrite: async (machine, cluster, signal) => driver.verifyWrite?.(machine, cluster, signal),
    ...(driver.tag && { tag: driver.tag.bind(driver) }),
    types: (signal, regions) => driver.types(signal, regions),
    create: (order, signal) => checkedCreate(driver, order, signal),
    list: async (cluster, signal, scope) => {
      try {
        return (await driver.list(cluster, signal, scope)).map(checkedMachine);
      } catch (error) {
        if (error instanceof ListedInPart) throw new ListedInPart(error.machines.map(checkedMachine), error.regions);
        throw error;
      }
    },
    ...(asListed === undefined
      ? {}
      : { asListed: (machine: Machine) => checkedMachine(asListed.call(driver, machine)) }),
    power: (ids, action, signal) => driver.power(ids, action, signal),
    resize: (ids, type, signal) => driver.resize(ids, type, signal),
    destroy: (ids, signal) => driver.destroy(ids, signal),
  };
}

/** Skips machines that were created with an invalid name, and leaves those to `belt doctor`. */
async function* checkedCreate(driver: Driver, order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
  for await (const one of driver.create(order, signal)) {
    if ('failed' in one) yield one;
    else if (nameProblem(one.name) === null) yield checkedMachine(one);
  }
}

/** Replaces invalid addresses with null. Otherwise belt would connect to them and put them in certificates. */
function checkedMachine(listed: Machine): Machine {
  const machine = withBaseImage(listed);
  const { publicIpv4, privateIpv4 } = machine;
  const isValid = isMachineAddress(publicIpv4) && isMachineAddress(privateIpv4);
  return isValid
    ? machine
    : {
        ...machine,
        publicIpv4: isMachineAddress(publicIpv4) ? publicIpv4 : null,
        privateIpv4: isMachineAddress(privateIpv4) ? privateIpv4 : null,
      };
}

function isMachineAddress(text: string | null): boolean {
  if (text === null) return true;
  const address = parseAddress(text);
  return address?.family === 4 && !RESERVED_BLOCKS.some((block) => contains(block, cidr(address, 32)));
}
