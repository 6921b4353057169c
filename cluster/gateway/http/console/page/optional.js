// Features that a program which embeds a node may leave out.
import {empty, loaded} from './parts.js';

/**
 * Like loaded, for a list whose route is missing without the feature.
 * @type {<T>(feature: string, known: import('./api.js').Watched<T>, view: (data: T) => unknown) => unknown}
 */
export const loadedIfEnabled = (feature, known, view) =>
  known.error?.status === 404 ? empty(`This node runs without ${feature}.`) : loaded(known, view);
