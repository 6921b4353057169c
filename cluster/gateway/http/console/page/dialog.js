// Every change is requested in a dialog, which stays open and shows the node's error if the request fails.
import {h, redraw} from './dom.js';
import {button, field, form, input, problem, submit} from './parts.js';

let open = null;

// ask opens a dialog. body and action may be functions, which are called at each redraw. run is given the values of the form, and
// returns false to keep the dialog open.
export function ask(options) {
  open = {...options, key: (open?.key ?? 0) + 1, busy: false, error: null};
  redraw();
}

export function dismiss() { document.querySelector('dialog')?.close(); }

// confirm guards a permanent deletion: the user has to type the name.
export function confirm(title, name, warning, run) {
  ask({
    title, danger: true, action: title,
    body: [h('p', warning), field(['Type ', h('code', name), ' to confirm'], input('name', {required: true}))],
    run(values, inputs) {
      if (values.name === name) return run();
      inputs.elements.name.select();
      return false;
    },
  });
}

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
  const d = open, now = value => typeof value === 'function' ? value() : value;
  const onclose = () => {
    d.closed = true;
    redraw();
  };
  return d && !d.closed && h('dialog', {key: d.key, 'aria-labelledby': 'asked', mount: e => e.showModal(), onclose},
    form('fields', (values, inputs) => submitDialog(d, values, inputs),
      h('h2', {id: 'asked'}, d.title), now(d.body), problem(d.error),
      h('div.actions', button('Cancel', dismiss),
        submit(now(d.action), {class: now(d.danger) && 'danger', 'aria-busy': String(d.busy)}))));
}
