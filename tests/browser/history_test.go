package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the first viewer finds charts of the time before, and lags in the colour of their meaning. Method: a consumer that keeps up, one
// that never polls and a group without members run for a minute without a viewer.
func TestWhyItIsSlow(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.commit("stuck", "orders", 3)
	s.join(kgo.ConsumerGroup("stuck"), kgo.DisableAutoCommit())
	s.read("mailer", "healthy", "orders")
	s.sell("web-shop")
	_, err := s.Client().CreateTopic(t.Context(), client.NewTopic{
		Name: "kept", Partitions: 1, Configs: map[string]string{"retention.ms": "259200000", "retention.bytes": "1073741824"},
	})
	check(t, err)
	began := time.Now()
	harness.Await(t, 2*patience, func() bool { return time.Since(began) > time.Minute }, "a minute without a viewer")

	b := openTab(browser, t, s.HTTPAddr())
	b.reach("Records written per second")
	const steps = "fetch('api/v1/history?kind=cluster').then(r => r.json()).then(h => h.series.rate.filter(v => v > 0).length)"
	if n := eval[int](b, steps); n < 4 {
		t.Errorf("the history has %d steps with records", n)
	}
	const readout = "document.activeElement.querySelector('.u-series:last-child .u-value').textContent"
	b.do(chromedp.KeyEvent(kb.Home))
	b.await(readout + " === 'not known'") // before the node started
	b.do(chromedp.KeyEvent(kb.End + kb.ArrowLeft + kb.ArrowLeft))
	b.await(readout + " > 0")

	b.sees(".label.bad", "lag")
	b.visit("groups")
	b.sees("tr:has(.lag.bad)", "stuck")
	b.sees("tr:has(.lag.warn)", "billing")
	b.sees("tr:has(.lag:not(.warn, .bad))", "healthy")
	b.sees("tr:has(.badge.good)", "order-counts")
	b.picture("lags", 1440, "light")
	b.press("stuck")
	b.await("parseInt(document.querySelector('[aria-label=%s] .u-series:last-child .u-value')?.textContent) > 0", "Lag in time")
	b.picture("stalled", 1440, "dark")
	b.visit("health")
	b.sees(".findings", "stuck is stalled")
	b.visit("topics")
	b.sees("tr", "0 B3 days, 1.0 GiB a partition")
	b.sees("tr:has([href$=orders])", "KiB")
}

// graphFaults lists the nodes of the graph that leave the window, overlap, or do not show their whole name at a readable size.
const graphFaults = `[...document.querySelectorAll('.node')].filter((node, _, all) => {
	const boxOf = n => n.querySelector('rect').getBoundingClientRect(), box = boxOf(node), lines = [...node.querySelectorAll('.name')];
	const overlaps = o => o.left < box.right && box.left < o.right && o.top < box.bottom && box.top < o.bottom;
	return box.left < 0 || box.right > innerWidth || all.some(other => other !== node && overlaps(boxOf(other))) ||
		lines.map(l => l.textContent).join('') !== node.querySelector('title').textContent ||
		lines.some(l => l.getBoundingClientRect().right > box.right || l.getScreenCTM().a < 0.84);
}).map(node => node.querySelector('title').textContent)`

// Goal: the flow fits every window, and names that differ only at their end stay readable. Method: a shop with many readers of one
// topic, and one reader of many. A graph that is moved aside is the control.
func TestFlowFitsItsWindow(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.sell("web-shop")
	for n := range 7 {
		topic := fmt.Sprint("shop.public.order_lines_", n)
		s.topics(1, topic)
		s.commit("archive", topic, 1)
		s.commit(fmt.Sprint("warehouse-europe-west-", n), "gifts", 3)
	}
	b := openTab(browser, t, s.HTTPAddr())
	b.sees(".node", "warehouse-europe-west-6")
	for _, width := range []int64{320, 390, 800, 1100, 1440, 1920} {
		b.picture("wide-flow", width, "light")
		if faults := eval[[]string](b, graphFaults); len(faults) > 0 {
			t.Errorf("at %d pixels: %q", width, faults)
		}
	}
	if len(eval[[]string](b, "document.querySelector('.graph').style.translate = '900px', "+graphFaults)) == 0 {
		t.Error("nodes outside the window are not found")
	}
}
