package calls

import (
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Allowed lists what the client may do with the actors of a type: call, read, retry, skip, edit and delete. It follows the checks of
// those requests, but audits no denial.
func (c Session) Allowed(t call.Type) []string {
	may := func(op access.Operation, r access.Resource) bool {
		return c.acls == nil || c.acls.Operations(c.who, r).Has(op)
	}
	mayOnType := func(op access.Operation) bool { return may(op, resource(t.App, t.Name, op)) }
	allowed := []string{}
	if mayOnType(access.Write) {
		allowed = append(allowed, "call")
	}
	if mayOnType(access.Read) {
		allowed = append(allowed, "read")
	}
	if !mayOnType(access.Alter) {
		return allowed
	}
	allowed = append(allowed, "retry")
	if may(access.Read, access.Resource{Kind: access.Topic, Name: mailbox.Topic(t.App, t.Name)}) {
		allowed = append(allowed, "skip")
	}
	if may(access.Write, resource(t.App, t.Name, access.Read)) {
		allowed = append(allowed, "edit", "delete")
	}
	return allowed
}
