/** A place without its zone. */
export const withoutZone = (place: string): string => place.replace(/\/.*/, '');
