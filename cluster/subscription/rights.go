package subscription

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
)

// rights is what the user of a membership needs. The port refuses each question by itself; but a member that may not read would
// keep its partitions from the others, and one that may not see its topic would wait for it for ever.
type rights struct {
	port   broker.Port
	who    broker.Who
	group  string
	topics []string

	checked bool   // the topics were allowed
	version uint64 // by these metadata
	gone    bool
}

// lost says why the membership cannot go on, once. It is cheap while the rules stay as they are.
func (r *rights) lost() error {
	if r.who.Principal == nil || r.gone {
		return nil
	}
	version := r.port.MetadataVersion()
	err := r.port.Authorize(r.who, access.Read, access.Resource{Kind: access.Group, Name: r.group})
	for i := 0; err == nil && i < len(r.topics) && (!r.checked || version != r.version); i++ {
		err = r.port.Authorize(r.who, access.Read, access.Resource{Kind: access.Topic, Name: r.topics[i]})
	}
	r.checked, r.version, r.gone = true, version, err != nil
	return err
}

// leaver is who for the one purpose of taking its own member out of the group, which needs neither a right nor a login that still
// holds. Else all others would wait for its session to end, each time that a token expires.
func leaver(who broker.Who) broker.Who {
	if p := who.Principal; p != nil {
		who.Principal = &caller.Principal{Name: p.Name, Host: p.Host, Door: p.Door, Method: p.Method, Super: true}
	}
	return who
}
