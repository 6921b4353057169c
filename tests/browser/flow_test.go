package browser

import (
	"context"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: the flow draws a member of a group once, as its group. Method: a member and, as the control, a client without a group read the
// same topic.
func TestFlowDrawsAConsumerOnce(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.sell("web-shop")
	s.read("mailer", "receipts", "orders")
	c := s.NewClient(client.WithClientID("auditor"))
	reader := c.Consumer()
	check(t, reader.Assign(t.Context(), "orders", client.FromEarliest(), 0, 1, 2))
	s.beside(func(ctx context.Context) {
		for ctx.Err() == nil {
			_, _ = reader.Poll(ctx) // the page shows whether it reads
		}
		_ = c.Close()
	})
	b := openTab(browser, t, s.HTTPAddr())
	b.sees(".node.group", "1 member · mailer")
	b.await("[...document.querySelectorAll('.node.client title')].map(e => e.textContent).sort().join() === %s", "auditor,web-shop")
}
