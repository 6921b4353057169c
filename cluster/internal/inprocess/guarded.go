package inprocess

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
)

// guest is a client of a listener, and the port that authorizes its requests.
type guest struct {
	who     broker.Who
	guarded broker.Port
}

// TransportAs is an in-process transport that acts as a listener's client. It creates no topic automatically. It is only a
// client.Transport, because the other methods of local act with the node's own permissions.
func (n *Node) TransportAs(who broker.Who, guarded broker.Port) client.Transport {
	return struct{ client.Transport }{local{node: n, as: &guest{who, guarded}}}
}

func (l local) port() broker.Port {
	if l.as != nil {
		return l.as.guarded
	}
	return l.node.Port
}

func (l local) who() broker.Who {
	if l.as != nil {
		return l.as.who
	}
	return own.Who
}
