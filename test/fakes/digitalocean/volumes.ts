/** The fake's volumes. They are listed late, have no status, and refuse a change that is repeated or overlaps. */
import { randomUUID } from 'node:crypto';

import { Refusal } from './refusal.ts';
import { renderAction, renderRegion } from './render.ts';
import type { Account } from './state.ts';

const refusal = (message: string) => new Refusal(422, 'unprocessable_entity', message);
const missing = () => new Refusal(404, 'not_found', 'The resource you requested could not be found.');

export class Volumes {
  readonly all = new Map();
  readonly #account: Account;

  constructor(account: Account) {
    this.#account = account;
  }

  handle(operation: string, { path }, body, page): [number, unknown] {
    for (const one of this.all.values())
      one.droplet_ids = one.droplet_ids.filter((id) => this.#account.droplets.has(id));
    if (operation === 'volumes_list') return page('volumes', this.#account.listed(this.all.values()).map(render));
    if (operation === 'volumes_create') return [201, { volume: render(this.#create(body)) }];

    const volume = this.all.get(path.split('/')[3]);
    if (volume === undefined) throw missing();
    const shown = (action) => ({ ...renderAction(this.#account, action, volume.region), resource_id: null });
    if (operation === 'volumes_get') return [200, { volume: render(volume) }];
    if (operation === 'volumeActions_list') return page('actions', volume.actions.map(shown));
    if (operation === 'volumeActions_post_byId') return [202, { action: shown(this.#act(volume, body)) }];

    if (volume.droplet_ids.length > 0) throw new Refusal(409, 'conflict', 'An attached volume cannot be deleted');
    this.all.delete(volume.id);
    return [204, undefined];
  }

  #create(body) {
    const others = [...this.all.values()];
    if (!/^[a-z][a-z0-9-]{0,63}$/.test(body.name)) throw refusal('invalid volume name');
    if (others.some(({ name, region }) => name === body.name && region === body.region))
      throw new Refusal(409, 'conflict', 'A volume with that name already exists');
    // The limit of an unverified account.
    if ([body, ...others].reduce((sum, one) => sum + one.size_gigabytes, 0) > 500)
      throw new Refusal(403, 'forbidden', 'volume/snapshot capacity limit exceeded');

    const volume = this.#account.listLate({ ...body, id: randomUUID(), droplet_ids: [], actions: [] });
    this.all.set(volume.id, volume);
    return volume;
  }

  #act(volume, { type, droplet_id: id, size_gigabytes: size }) {
    const account = this.#account;
    const droplet = account.droplets.get(id ?? volume.droplet_ids[0]);
    if (droplet === undefined && type !== 'resize') throw missing();
    if (Math.max(droplet?.busyUntilMs ?? 0, volume.actions[0]?.doneMs ?? 0) > account.now())
      throw refusal('Droplet already has a pending event.');
    if (type === 'resize' && size <= volume.size_gigabytes) throw refusal('The new size must be larger');
    if (type === 'detach' && !volume.droplet_ids.includes(id)) throw refusal('Attachment not found');
    if (type === 'attach') {
      if (volume.droplet_ids.length > 0) throw refusal('This volume is already attached');
      if (droplet.region !== volume.region) throw refusal('The volume and the Droplet are in different regions');
      if ([...this.all.values()].filter((one) => one.droplet_ids.includes(id)).length >= 15)
        throw refusal('cannot attach more volumes to the Droplet');
    }

    const change = { attach: { droplet_ids: [id] }, detach: { droplet_ids: [] }, resize: { size_gigabytes: size } }[
      type
    ];
    volume.actions.unshift(
      account.act(droplet ?? ({} as never), `${type}_volume`, () => Object.assign(volume, change)),
    );
    return volume.actions[0];
  }
}

function render({ actions: _, region, droplet_ids: ids, ...rest }) {
  return { ...rest, region: renderRegion(region), droplet_ids: ids.length === 0 ? null : ids };
}
