package cluster

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
)

// guest is somebody who has come through a door, and the port that decides what they may do.
type guest struct {
	who     broker.Who
	guarded broker.Port
}

// transportAs is the transport inside the process for who has come through a door. It makes no topic by itself. It is a
// client.Transport and no more, since the other methods of local ask as the member.
func (m *Member) transportAs(who broker.Who, guarded broker.Port) client.Transport {
	return struct{ client.Transport }{local{m: m, as: &guest{who, guarded}}}
}

func (l local) port() broker.Port {
	if l.as != nil {
		return l.as.guarded
	}
	return l.m.cluster
}

func (l local) who() broker.Who {
	if l.as != nil {
		return l.as.who
	}
	return localWho
}
