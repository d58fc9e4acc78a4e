/** Validates the `azure:` block, locally and against Azure. */
import { cmd } from '../../src/errors.ts';
import type { Problem } from '../../src/provision/driver.ts';
import { firewallProblems } from '../../src/provision/firewall.ts';
import { askFor } from '../../src/provision/secret-prompt.ts';
import { type AzureOptions, DEFAULT_REGION } from './options.ts';
import { RULE_LIMITS } from './rules.ts';

/** The fields of a service principal. */
const PRINCIPAL = [
  ['tenant_id', 'AZURE_TENANT_ID'],
  ['client_id', 'AZURE_CLIENT_ID'],
  ['client_secret', 'AZURE_CLIENT_SECRET'],
] as const;

export function optionProblems(options: AzureOptions): Problem[] {
  const missing = PRINCIPAL.filter(([key]) => options[key] === undefined);
  return [
    ...(options.subscription_id === undefined
      ? [
          {
            key: 'subscription_id',
            message: 'An Azure subscription ID is required',
            hint: askFor('AZURE_SUBSCRIPTION_ID'),
          },
        ]
      : []),
    ...(options.firewall ? firewallProblems(options, RULE_LIMITS) : []),
    ...(options.managed_identity === true || missing.length === 0 || missing.length === PRINCIPAL.length
      ? []
      : [
          {
            key: missing[0]?.[0] ?? null,
            message:
              'A service principal requires a tenant ID, client ID and client secret. Unset all three to use the Azure CLI login.',
            hint: askFor(...missing.map(([, variable]) => variable)),
          },
        ]),
  ];
}

/** An image must be a marketplace name or a resource id. */
export function imageProblems(image: string): Problem[] {
  return /^(\/.+|[^:]+:[^:]+:[^:]+:[^:]+)$/.test(image)
    ? []
    : [
        {
          key: 'image',
          message: `Invalid image ${image}: expected publisher:offer:sku:version`,
          hint: cmd`az vm image list --output table`,
        },
      ];
}

/** The configured region offers no size. */
export const noSizesProblem = (region: string): Problem => ({
  key: 'region',
  message: `Azure offers no VM sizes in ${region}`,
  hint: cmd`belt cluster update azure.region=${DEFAULT_REGION}`,
});

/** The image is unavailable in these regions. */
export const missingImageProblem = (image: string, regions: readonly string[]): Problem => ({
  key: 'image',
  message: `Azure has no image ${image} in ${regions.join(', ')}`,
  hint: image.startsWith('/') ? cmd`az image list --output table` : cmd`az vm image list --output table`,
});
