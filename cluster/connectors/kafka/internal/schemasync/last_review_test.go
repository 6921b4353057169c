package schemasync

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a promotion of many topics finds a misfit beyond an empty partition, at its start and its end, and names a topic that it cannot
// read. Method: only the second partition of one topic has a record; the control is the time before it.
func TestPromotionOfManyTopics(t *testing.T) {
	w := newWorld(t)
	w.host(&hosted{}).add("orders-value", 1, 1, "1")
	orders := w.Mirror("orders", 2, nil)
	for n := range partitionsInTurn {
		w.Mirror(fmt.Sprint("empty", n), 1, nil)
	}
	w.is(CheckRecords(t.Context(), w.env(0, 1), w.Logs.Topics()), nil)
	w.is(hasAll(w.promotionWarns(), "checked in time"), false)

	b := sitetest.NewBatch(t, record.CodecNone, 0, record.Record{Value: append(framed(1), 'x')})
	frame := append(make([]byte, mirror.FrameRoom), b...)
	sitetest.Must(t, w.Logs.Copy(t.Context(), []mirror.Copy{{Partition: orders.Partition(1), Frame: frame}})[0])
	_, err := Finish(t.Context(), w.env(0, 1), false, false)
	w.is(hasAll(fmt.Sprint(err), "do not fit", "orders (id 1)"), true)
	w.is(CheckRecords(t.Context(), w.env(0, 1), w.Logs.Topics()), err)

	w.Logs.SetHook(func(_ context.Context, method string, _ mirror.Partition) error {
		if method == "Read" {
			return errors.New("injected")
		}
		return nil
	})
	w.is(hasAll(w.promotionWarns(), "checked in time", "their schemas: orders;"), true)
}
