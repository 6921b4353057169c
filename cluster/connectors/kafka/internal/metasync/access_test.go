package metasync

import (
	"cmp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/connect"
)

var withAccess = connect.Config{site.KeyACLs: "true", site.KeyQuotas: "true"}

func (w *world) allow(text string) {
	w.t.Helper()
	req := kmsg.NewPtrCreateACLsRequest()
	for _, r := range rules(text) {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(r.Kind), ResourceName: r.Name, ResourcePatternType: kmsg.ACLResourcePatternType(r.Pattern),
			Principal: r.Principal, Host: r.Host, Operation: kmsg.ACLOperation(r.Operation), PermissionType: kmsg.ACLPermissionType(r.Permission),
		})
	}
	resp, err := req.RequestWith(w.t.Context(), w.Client)
	w.must(err)
	for _, r := range resp.Results {
		w.must(kerr.ErrorForCode(r.ErrorCode))
	}
}

func (w *world) removeACLs() {
	w.t.Helper()
	req := kmsg.NewPtrDeleteACLsRequest()
	req.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}
	_, err := req.RequestWith(w.t.Context(), w.Client)
	w.must(err)
}

func (w *world) hasACLs(text string) {
	w.t.Helper()
	byName := func(a, b access.Rule) int { return cmp.Compare(aclName(a), aclName(b)) }
	got, want := slices.SortedFunc(slices.Values(w.here.rules), byName), slices.SortedFunc(slices.Values(rules(text)), byName)
	if !slices.Equal(got, want) {
		w.t.Fatalf("the ACLs are %v, not %v", got, want)
	}
}

// quota sets a limit in the other cluster; 0 removes it.
func (w *world) quota(kind, name, key string, value float64) {
	w.t.Helper()
	results, err := w.Admin.AlterClientQuotas(w.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: kind, Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value, Remove: value == 0}},
	}})
	w.must(err)
	w.must(results[0].Err)
}

func (w *world) user(name string) {
	w.t.Helper()
	results, err := w.Admin.AlterUserSCRAMs(w.t.Context(), nil, []kadm.UpsertSCRAM{
		{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
	})
	w.must(cmp.Or(err, results.Error()))
}

// Goal: ACLs follow, also their removal after a restart, and local ones stay. An unreadable cluster removes nothing, and no ALLOW comes
// before its DENY. Method: changes and injected errors on both sides.
func TestACLsFollow(t *testing.T) {
	const local, shared = "allow User:l read topic a", "allow User:s read group g"
	const copied = "allow User:* read topic a…,deny User:x read topic ab"
	w := newWorld(t, withAccess)
	w.create("a", 1)
	w.here.rules = rules(local + "," + shared)
	w.allow(copied + "," + shared + ",allow User:a read topic _unselected")
	w.here.failing = func(name string) bool { return name == "ab" }
	w.refresh()
	w.hasACLs(local + "," + shared)
	w.warns("User:x", "cannot be created")

	w.here.failing = nil
	w.refresh()
	w.hasACLs(local + "," + shared + "," + copied)
	w.healthy()
	w.equal("the count", sitetest.Progress(w.part).Copied["acls"], "3")
	w.rests()

	w.removeACLs()
	w.restart()
	denial := w.fail(kmsg.DescribeACLs, kerr.ClusterAuthorizationFailed, kfake.Fault{TopLevel: true})
	w.rests()
	w.warns("the ACLs", "Describe on the cluster")
	denial.Remove()
	w.refresh()
	w.hasACLs(local + "," + shared)
	w.equal("the order", w.here.changes, "[+deny +allow -allow -deny]")
	w.equal("what is remembered", w.part.memory.keys(prefixACL), "[]")
}

// Goal: ACLs and quotas are copied only on request, with the owner's permission, and no longer once all is promoted. Method: each case.
func TestWhenAccessIsCopied(t *testing.T) {
	const acl = "allow User:a read group g"
	w := newWorld(t, nil)
	w.create("a", 1)
	w.allow(acl)
	w.quota("user", "a", access.ProduceBytes, 1000)
	w.refresh()
	w.healthy()

	w.config, w.here.denied = withAccess, errInjected
	w.restart()
	w.rests()
	w.warns("ACLs are not copied", "owner")
	w.warns("quotas are not copied", "owner")
	w.equal("what was copied", len(w.here.rules)+len(w.here.limits), "0")

	w.here.denied = nil
	w.promote("a")
	w.refresh()
	w.hasACLs(acl)
	w.removeACLs()
	w.quota("user", "a", access.ProduceBytes, 0)
	w.rests()
	w.restart()
	w.rests()
	w.equal("what stays", len(w.here.rules)+len(w.here.limits), "2")
}

// Goal: quotas follow, and those without a counterpart and the users to create are named. Method: changes there, with a restart.
func TestQuotasAndUsers(t *testing.T) {
	w := newWorld(t, withAccess)
	w.create("a", 1)
	produce := limit{access.Entity{User: access.Party{Name: "a"}}, access.ProduceBytes}
	w.here.limits[limit{produce.entity, access.FetchBytes}] = 7
	w.quota("user", "a", access.ProduceBytes, 1000)
	w.quota("user", "a", "controller_mutation_rate", 5)
	w.quota("ip", "127.0.0.1", "connection_creation_rate", 5)
	w.user("alice")
	w.user("bob")
	w.here.users = []string{"bob"}
	w.refresh()
	w.equal("the limit", w.here.limits[produce], "1000")
	w.warns("controller_mutation_rate of user a", "cannot be expressed")
	w.warns("ip 127.0.0.1", "cannot be expressed")
	w.warns("user alice:", "millstream user add")
	w.rests()

	w.quota("user", "a", access.ProduceBytes, 2000)
	w.refresh()
	w.equal("the limit", w.here.limits[produce], "2000")
	w.quota("user", "a", access.ProduceBytes, 0)
	w.restart()
	w.refresh()
	w.equal("the limits that are left", len(w.here.limits), "1")
	w.equal("what is remembered", w.part.memory.keys(prefixQuota), "[]")
}
