package subscription

import (
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
)

// aclCheck checks the ACLs that a membership's user needs. The broker authorizes each request anyway, but a group member that may
// not read would keep its partitions from the others, and one that may not describe its topic would wait for it forever.
type aclCheck struct {
	port   broker.Port
	who    broker.Who
	group  string
	topics []string

	checked bool   // the topics were allowed
	version uint64 // the metadata version of that check
	gone    bool
}

// lost returns, once, the reason why the membership cannot continue. It is cheap while the ACLs are unchanged.
func (r *aclCheck) lost() error {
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

// leaver returns an identity for the sole purpose of removing the caller's own member from the group, which needs neither an ACL
// nor valid credentials. Otherwise, each time a token expires, all other group members would wait for this one's session timeout.
func leaver(who broker.Who) broker.Who {
	if p := who.Principal; p != nil {
		who.Principal = &caller.Principal{Name: p.Name, Host: p.Host, Door: p.Door, Method: p.Method, Super: true}
	}
	return who
}
