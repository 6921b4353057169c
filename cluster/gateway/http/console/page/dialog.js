// Every change is requested in a dialog, which stays open and shows the node's error if the request fails.
import {h, redraw} from './dom.js';
import {button, field, form, input, problem, submit} from './parts.js';

/** @import {Child} from './dom.js' */

/**
 * @typedef {object} Options body, action and danger may be functions, which are called at each redraw
 * @property {Child} title
 * @property {Child} body
 * @property {string | (() => string)} action the label of the button that submits
 * @property {boolean | (() => boolean)} [danger]
 * @property {boolean} [wide]
 * @property {(values: Record<string, string>, form: HTMLFormElement) => unknown} run returns false to keep the dialog open
 */
/** @typedef {Options & {key: number, busy: boolean, error: unknown, closed?: boolean}} Dialog */

/** @type {Dialog | null} */
let open = null;

/**
 * ask opens a dialog.
 * @param {Options} options
 */
export function ask(options) {
  open = {...options, key: (open?.key ?? 0) + 1, busy: false, error: null};
  redraw();
}

export function dismiss() { document.querySelector('dialog')?.close(); }

/**
 * confirm guards a permanent deletion: the user has to type the name.
 * @param {string} title
 * @param {string} name
 * @param {Child} warning
 * @param {() => unknown} run
 */
export function confirm(title, name, warning, run) {
  ask({
    title, danger: true, action: title,
    body: [h('p', warning), field(['Type ', h('code', name), ' to confirm'], input('name', {required: true}))],
    run(values, inputs) {
      if (values.name === name) return run();
      inputs.querySelector('input')?.select();
      return false;
    },
  });
}

/**
 * confirmAction guards a smaller loss. The focus begins on Cancel.
 * @param {string} title
 * @param {Child} warning
 * @param {() => unknown} run
 */
export function confirmAction(title, warning, run) {
  ask({title, danger: true, action: title, body: h('p', warning), run});
}

/**
 * @param {Dialog} d
 * @param {Record<string, string>} values
 * @param {HTMLFormElement} inputs
 */
async function submitDialog(d, values, inputs) {
  if (d.busy) return;
  [d.busy, d.error] = [true, null];
  redraw();
  try {
    if (await d.run(values, inputs) !== false && d === open) dismiss();
  } catch (e) {
    d.error = e;
  }
  d.busy = false;
  redraw();
}

export function dialog() {
  const d = open, now = (/** @type {unknown} */ value) => typeof value === 'function' ? value() : value;
  if (!d || d.closed) return null;
  const mount = (/** @type {HTMLDialogElement} */ element) => element.showModal();
  const onclose = () => {
    d.closed = true;
    redraw();
  };
  return h('dialog', {key: d.key, class: d.wide && 'wide', 'aria-labelledby': 'asked', mount, onclose},
    form('fields', (values, inputs) => submitDialog(d, values, inputs),
      h('h2', {id: 'asked'}, d.title), now(d.body), problem(d.error),
      h('div.actions', button('Cancel', dismiss),
        submit(now(d.action), {class: now(d.danger) && 'danger', 'aria-busy': String(d.busy)}))));
}
