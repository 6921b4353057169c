package cluster

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
)

// guest is a client of a listener, and the port that authorizes its requests.
type guest struct {
	who     broker.Who
	guarded broker.Port
}

// transportAs is an in-process transport that acts as a listener's client. It creates no topic automatically. It is only a
// client.Transport, because the other methods of local act with the node's own permissions.
func (m *Member) transportAs(who broker.Who, guarded broker.Port) client.Transport {
	return struct{ client.Transport }{local{m: m, as: &guest{who, guarded}}}
}

func (l local) port() broker.Port {
	if l.as != nil {
		return l.as.guarded
	}
	return l.m.port()
}

func (l local) who() broker.Who {
	if l.as != nil {
		return l.as.who
	}
	return localWho
}
