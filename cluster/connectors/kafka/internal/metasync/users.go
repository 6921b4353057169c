package metasync

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/partition/permit"
)

var missingUser = issue{
	kind: kindUser, what: "the password is not copied, because no client can read it",
	remedy: "create the user here with `millstream user add USER`",
}

// findUsers names the SCRAM users of the other cluster that this one lacks. If the owner may not list users here, it names all.
func (p *pass) findUsers(ctx context.Context) {
	resp, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, p.env.Source)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		i := unreadable("", "the list of SCRAM users", "Describe on the cluster", err)
		i.quiet = !isDenied(err) // many clusters have no such request, or no SCRAM
		p.issues.addGeneral(i)
		return
	}
	names, _ := p.env.Target.Access.Users()
	known := map[string]bool{permit.Admin: true} // its password is in the nodes' configuration
	for _, name := range names {
		known[name] = true
	}
	for _, u := range resp.Results {
		if u.ErrorCode == 0 && !known[u.User] {
			p.issues.add(missingUser, u.User)
		}
	}
}
