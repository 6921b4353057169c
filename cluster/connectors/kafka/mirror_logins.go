package kafka

import (
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/topology/connect"
)

// loginGrace keeps a single broker that rejects every login from ending each task attempt before it has copied from the others.
const loginGrace = 30 * time.Second

// loginWatch reports rejected credentials, which must end the task attempt: the parts of a mirror retry for ever, and only a new attempt
// reads a replaced token, key or certificate from its file.
type loginWatch struct {
	task     connect.Task
	began    time.Time
	rejected chan error
}

var _ kgo.HookBrokerConnect = (*loginWatch)(nil)

func newLoginWatch(t connect.Task) *loginWatch {
	return &loginWatch{task: t, began: t.Now(), rejected: make(chan error, 1)}
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *loginWatch) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || w.task.Now().Sub(w.began) < loginGrace {
		return
	}
	if problem := blame(w.task.Config, err); problem.Key != "bootstrap.servers" {
		select {
		case w.rejected <- problem:
		default:
		}
	}
}
