package protection

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

// auditGrace is how long a closing node waits for its last audit records.
const auditGrace = 2 * time.Second

// auditBackoff is the time between two attempts to create the topic.
const auditBackoff = time.Second

// StartAudit starts writing audit events, including those collected during the start.
func (p *Protection) StartAudit(self record.MemberID, transport client.Transport) {
	if p.audit == nil {
		return
	}
	p.runs.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		late := time.AfterFunc(time.Duration(1<<63-1), cancel)
		defer late.Stop()
		defer context.AfterFunc(p.ctx, func() { late.Reset(auditGrace) })()

		c := client.New(transport, client.WithClientID("audit"), client.WithCloseTimeout(time.Millisecond))
		p.makeAuditTopic(ctx, c)
		p.audit.Run(p.ctx, uint64(self), func(records [][]byte) int { return p.writeAudit(ctx, c, records) })
		_ = c.Close() // unwritten records are counted
	})
}

// makeAuditTopic returns when the topic is there, or ctx has ended.
func (p *Protection) makeAuditTopic(ctx context.Context, c *client.Client) {
	topic := client.NewTopic{Name: audit.Topic, Partitions: 1, Configs: map[string]string{
		config.KeyRetentionMs: "7776000000", config.KeyRetentionBytes: "1073741824", // 90 days, 1 GiB
	}}
	for told := false; p.config.Table().Topics[audit.Topic] == nil; told = true {
		_, err := c.EnsureTopic(ctx, topic)
		if err == nil || ctx.Err() != nil {
			return
		}
		if !told {
			p.config.Logger.Warn("audit waits for its topic", "topic", audit.Topic, "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(auditBackoff):
		}
	}
}

// writeAudit returns how many records were not stored.
func (p *Protection) writeAudit(ctx context.Context, c *client.Client, records [][]byte) (lost int) {
	p.makeAuditTopic(ctx, c) // the program that embeds the node may have deleted it
	var stored atomic.Int64
	var refusal atomic.Pointer[error]
	for _, text := range records {
		c.ProduceAsync(ctx, client.Record{Topic: audit.Topic, Value: text}, func(d client.Delivery) {
			if d.Err != nil {
				refusal.Store(&d.Err)
				return
			}
			stored.Add(1)
		})
	}
	err := c.Flush(ctx)
	if why := refusal.Load(); why != nil {
		err = *why
	}
	if lost = len(records) - int(stored.Load()); lost > 0 {
		p.config.Logger.Warn("audit records not written", "topic", audit.Topic, "records", lost, "err", err)
	}
	return lost
}
