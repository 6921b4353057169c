package kafka

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// answered fails unless the codes of a response are these, in their order.
func (r *raw) answered(req kmsg.Request, want ...int16) kmsg.Response {
	r.t.Helper()
	answer := r.ask(req)
	if got := codesIn(nil, reflect.ValueOf(answer)); !slices.Equal(got, want) {
		r.t.Fatalf("%+v\nis answered with %v, want %v", req, got, want)
	}
	return answer
}

func wantHeard(t *testing.T, port *memPort, want any) {
	t.Helper()
	if got := port.lastHeard(); !reflect.DeepEqual(got, want) {
		t.Fatalf("the port was asked %+v, want %+v", got, want)
	}
}

// Goal: rules and filters mean to the port what they mean to Kafka, and none reaches subjects or selects more than it says.
// Method: every version, with items that are rejected between those that are not.
func TestRuleKeys(t *testing.T) {
	port := newMemPort()
	read := access.Rule{
		Principal: "User:ann", Host: "*", Permission: access.Allow, Operation: access.Read,
		Kind: access.Topic, Name: "t", Pattern: access.Literal,
	}
	write, other := read, read
	write.Operation, other.Kind = access.Write, access.Group
	port.rules = []access.Rule{read, other, write}
	r := openDoor(t, port).dial()
	for v := range int16(4) {
		good := kmsg.CreateACLsRequestCreation{
			ResourceType: 2, ResourceName: "t", ResourcePatternType: 3, Principal: "User:ann", Host: "*", Operation: 3, PermissionType: 3,
		}
		subject, user := good, good
		subject.ResourceType, user.ResourceType = kmsg.ACLResourceType(access.Subject), kmsg.ACLResourceTypeUser
		r.answered(&kmsg.CreateACLsRequest{Version: v, Creations: []kmsg.CreateACLsRequestCreation{subject, good, user}}, 42, 0, 42)
		wantHeard(t, port, []access.Rule{read})

		all := access.Filter{NoSubjects: true}
		if v == 0 {
			all.Pattern = access.Literal
		}
		list := &kmsg.DescribeACLsRequest{Version: v, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
		if got := r.answered(list, 0).(*kmsg.DescribeACLsResponse).Resources; len(got) != 2 || len(got[0].ACLs) != 2 {
			t.Errorf("v%d: %+v", v, got)
		}
		wantHeard(t, port, all)

		anyRule := kmsg.DeleteACLsRequestFilter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
		unknown, empty, subjects := anyRule, anyRule, anyRule
		unknown.Operation, empty.ResourceName, subjects.ResourceType = 0, kmsg.StringPtr(""), subject.ResourceType
		exact := kmsg.DeleteACLsRequestFilter{
			ResourceType: 2, ResourceName: &good.ResourceName, ResourcePatternType: 3, Principal: &good.Principal, Host: &good.Host,
			Operation: 3, PermissionType: 3,
		}
		filters := []kmsg.DeleteACLsRequestFilter{unknown, empty, subjects, exact}
		got := r.answered(&kmsg.DeleteACLsRequest{Version: v, Filters: filters}, 42, 0, 0, 0, 0, 0, 0).(*kmsg.DeleteACLsResponse)
		wantHeard(t, port, []access.Filter{{
			Principal: "User:ann", Host: "*", Permission: access.Allow, Operation: access.Read, Kind: access.Topic, Name: "t",
			Pattern: access.Literal, NoSubjects: true,
		}})
		if len(got.Results[3].MatchingACLs) != 3 {
			t.Errorf("v%d: %+v", v, got)
		}
	}
}

// Goal: users are told and changed as in Kafka, each all or not at all. Method: known, unknown and repeated names; a change with
// one credential that is none.
func TestUserKeys(t *testing.T) {
	port := newMemPort()
	passwords := []access.Password{{Mechanism: access.ScramSHA256, Iterations: 4096}}
	port.users = []access.User{{Name: "ann", Passwords: passwords}, {Name: "bob", Passwords: passwords}}
	r := openDoor(t, port).dial()
	r.answered(&kmsg.DescribeUserSCRAMCredentialsRequest{}, 0, 0, 0)
	named := []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "ann"}, {Name: "bob"}, {Name: "eve"}, {Name: "bob"}}
	told := r.answered(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: named}, 0, 0, 92, 91).(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if infos := told.Results[0].CredentialInfos; len(infos) != 1 || infos[0].Mechanism != 1 || infos[0].Iterations != 4096 {
		t.Errorf("%+v", told)
	}
	salt, salted := []byte("salt"), bytes.Repeat([]byte{7}, 32)
	set := func(name string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: mechanism, Iterations: iterations, Salt: salt, SaltedPassword: salted,
		}
	}
	r.answered(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "bob", Mechanism: 2}, {Name: "ann", Mechanism: 2}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			set("bob", 1, 1), set("bob", 1, 4096), set("ann", 1, 4096), set("eve", 9, 0),
		},
	}, 93, 0, 33)
	r.ask(metadataRequest(9, slices.Repeat([]string{"overwrites the input"}, 30), false))
	credential, _ := access.Salted(access.ScramSHA256, salted, salt, 4096)
	wantHeard(t, port, []access.UserChange{
		{Name: "ann", Set: []access.Credential{credential}, Remove: []access.Mechanism{access.ScramSHA512}},
	})
}

// Goal: a filter selects the quotas that it does in Kafka. Method: a quota for each kind of entity, whose rate is its number.
func TestQuotaFilters(t *testing.T) {
	port := newMemPort()
	ann, others := access.Party{Name: "ann"}, access.Party{Default: true}
	for i, e := range []access.Entity{{User: ann}, {User: others}, {ClientID: ann}, {User: ann, ClientID: others}} {
		port.quotas = append(port.quotas, access.Quota{Entity: e, Limits: map[string]float64{access.FetchBytes: float64(i)}})
	}
	type components = []kmsg.DescribeClientQuotasRequestComponent
	r := openDoor(t, port).dial()
	for _, c := range []struct {
		filter components
		strict bool
		want   []float64
		code   int16
	}{
		{nil, false, []float64{0, 1, 2, 3}, 0},
		{nil, true, nil, 0},
		{components{{EntityType: "user", Match: &ann.Name}}, false, []float64{0, 3}, 0},
		{components{{EntityType: "user", Match: &ann.Name}}, true, []float64{0}, 0},
		{components{{EntityType: "user", Match: new(string)}}, false, nil, 0},
		{components{{EntityType: "user", MatchType: 1}}, false, []float64{1}, 0},
		{components{{EntityType: "user", MatchType: 2}}, true, []float64{0, 1}, 0},
		{components{{EntityType: "user", MatchType: 2}, {EntityType: "client-id", MatchType: 1}}, true, []float64{3}, 0},
		{components{{EntityType: "user", MatchType: 2}, {EntityType: "user", MatchType: 1}}, false, nil, 42},
		{components{{EntityType: "user"}}, false, nil, 42},
		{components{{EntityType: "user", MatchType: 3}}, false, nil, 42},
		{components{{EntityType: "ip", MatchType: 2}}, false, nil, 42},
	} {
		req := &kmsg.DescribeClientQuotasRequest{Version: 1, Components: c.filter, Strict: c.strict}
		entries := r.answered(req, c.code).(*kmsg.DescribeClientQuotasResponse).Entries
		var got []float64
		for _, e := range entries {
			got = append(got, e.Values[0].Value)
		}
		if !slices.Equal(got, c.want) || (entries == nil) != (c.code != 0) {
			t.Errorf("%+v: %+v", c, entries)
		}
	}
}

// Goal: an entry changes its entity and no wider one. Method: entries that are rejected beside one that is not.
func TestAlterQuotas(t *testing.T) {
	port := newMemPort()
	r := openDoor(t, port).dial()
	type entity = []kmsg.AlterClientQuotasRequestEntryEntity
	ann, bob := kmsg.StringPtr("ann"), kmsg.StringPtr("bob")
	ops := []kmsg.AlterClientQuotasRequestEntryOp{{Key: access.FetchBytes, Value: 5}, {Key: access.RequestTime, Remove: true}}
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		{Entity: entity{{Type: "ip"}}, Ops: ops},
		{Entity: entity{{Type: "user", Name: ann}, {Type: "client-id", Name: new(string)}}, Ops: ops},
		{Entity: entity{{Type: "user", Name: ann}, {Type: "client-id"}}, Ops: ops},
		{Entity: entity{{Type: "user", Name: bob}}, Ops: ops},
		{Entity: entity{{Type: "user", Name: bob}}, Ops: ops},
		{Entity: entity{{Type: "user"}}, Ops: append(ops, ops...)},
	}}
	r.answered(req, 42, 42, 0, 42, 42, 42)
	wantHeard(t, port, []access.QuotaChange{{
		Entity: access.Entity{User: access.Party{Name: "ann"}, ClientID: access.Party{Default: true}},
		Set:    map[string]float64{access.FetchBytes: 5}, Remove: []string{access.RequestTime},
	}})
	req.ValidateOnly = true
	r.ask(req)
	wantHeard(t, port, nil)
}

// Goal: an ACL denial stays one for every key, and credentials that expire during a request are not fatal to the client.
// Method: the translation of each such code. ListTransactions leaves out what is denied.
func TestDenialsSurviveTranslation(t *testing.T) {
	for key := range known {
		for _, code := range faultCodes() {
			if said := told(key, apis[key].max, code); code.Denied() && !said.Denied() && key != keyListTransactions {
				t.Errorf("%s: %q is told as %q", kmsg.NameForKey(key), code, said)
			}
		}
		if said := told(key, apis[key].max, fault.AuthenticationFailed); !said.Retryable() {
			t.Errorf("%s: the end of a login is told as %q", kmsg.NameForKey(key), said)
		}
	}
}
