/** Region-qualified ids such as `eu-west-1/i-0123`, for clouds whose ids are only unique within a region. Pure. */

export const regionOfId = (id: string): string => id.split('/')[0] ?? '';
/** Returns the id without its region prefix. */
export const withinRegion = (id: string): string => id.split('/')[1] ?? id;
