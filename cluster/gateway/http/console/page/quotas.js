// Quotas of users and client ids.
import {ApiError, send} from './api.js';
import {ask, confirmAction} from './dialog.js';
import {h} from './dom.js';
import {bytes} from './format.js';
import {Listing, rowButton} from './listing.js';
import {button, changed, field, input, select} from './parts.js';

/** @typedef {{user: string, default_user: boolean, client_id: string, default_client_id: boolean, limits: Record<string, number>}} Quota */

const byteRate = {unit: 'KiB/s', scale: 1024, format: (/** @type {number} */ n) => `${bytes(n)}/s`};
const limits = [
  {key: 'producer_byte_rate', title: 'Produce', ...byteRate},
  {key: 'consumer_byte_rate', title: 'Consume', ...byteRate},
  {key: 'request_percentage', title: 'Request time', unit: '% of a CPU', scale: 1, format: (/** @type {number} */ n) => `${n} %`},
];

/** @param {Quota} q */
const entityOf = q => [
  q.default_user && 'each user', q.user && `user ${q.user}`,
  q.default_client_id && 'each client id', q.client_id && `client id ${q.client_id}`,
].filter(Boolean).join(', ');

/** @param {Quota} q */
const limitsOf = q => limits.map(({key, title, format}) => key in q.limits && h('div', h('span.faint', title), ' ', format(q.limits[key])));

/** @param {Record<string, number>} current */
const limitFields = current => [
  limits.map(({key, title, unit, scale}) => field(`${title}, in ${unit}`,
    input(key, {type: 'number', min: 0, step: 'any', value: key in current && current[key] / scale}))),
  h('p.faint', 'Each node enforces a limit separately, by throttling.'),
];

/** @param {Record<string, string>} values */
function enteredLimits(values) {
  const entered = limits.filter(({key}) => values[key]);
  if (!entered.length) throw new ApiError(400, {message: 'Enter at least one limit.'});
  return Object.fromEntries(entered.map(({key, scale}) => [key, scale === 1 ? +values[key] : Math.round(+values[key] * scale)]));
}

const noLimits = Object.fromEntries(limits.map(({key}) => [key, null]));

/** @param {() => unknown} refresh */
function createQuota(refresh) {
  const scopes = {user: 'one', client_id: 'none'};
  const choices = [['one', 'One'], ['each', 'Each, by default'], ['none', 'All together']];
  /** @type {(part: 'user' | 'client_id', plural: string, label: string) => unknown} */
  const party = (part, plural, label) => h('div.row',
    field(`Which ${plural}`, select('', choices, {value: scopes[part], onchange: changed(v => scopes[part] = v)})),
    scopes[part] === 'one' && field(label, input(part, {required: true})));
  ask({
    title: 'Set a quota', action: 'Save',
    body: () => [party('user', 'users', 'User'), party('client_id', 'client ids', 'Client id'), limitFields({})],
    run: v => send('PATCH', 'quotas', {
      user: v.user, default_user: scopes.user === 'each', client_id: v.client_id, default_client_id: scopes.client_id === 'each',
      limits: enteredLimits(v),
    }).then(refresh),
  });
}

/** @type {(quota: Quota, refresh: () => unknown) => void} */
const editQuota = (quota, refresh) => ask({
  title: `Quota of ${entityOf(quota)}`, action: 'Save', body: [h('p', 'An empty field removes its limit.'), limitFields(quota.limits)],
  run: values => send('PATCH', 'quotas', {...quota, limits: {...noLimits, ...enteredLimits(values)}}).then(refresh),
});

/** @type {(quota: Quota, refresh: () => unknown) => void} */
const removeQuota = (quota, refresh) => confirmAction('Remove quota', `All limits of ${entityOf(quota)} are removed.`,
  () => send('PATCH', 'quotas', {...quota, limits: noLimits}).then(refresh));

/** @param {AbortSignal} signal */
export function quotasView(signal) {
  /** @type {Listing<Quota>} */
  const list = new Listing(signal, {
    title: 'All quotas', route: 'quotas', find: 'Find a quota', key: q => JSON.stringify({...q, limits: null}),
    none: 'No quotas. No client is throttled.',
    fields: [
      ['Applies to', entityOf, 'wrap'], ['Limits', limitsOf],
      ['', q => h('div.actions',
        rowButton('Edit', entityOf(q), () => editQuota(q, list.refresh)),
        rowButton('Remove', entityOf(q), () => removeQuota(q, list.refresh)))],
    ],
  });
  return () => list.view(button('Set a quota', () => createQuota(list.refresh), {class: 'primary'}));
}
