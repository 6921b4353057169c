//go:build node || integration

package security

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/topology"
)

// rpcRow says what one method takes. In names, "@" is "there" for what exists and "ghost" for what does not: topic t@, group g@,
// queue q@, transactional id x@, application a@, and v@ with virtual actors.
type rpcRow struct {
	method  string
	request string     // in JSON; of a stream the first
	needs   string     // "operation kind name", with commas; "anybody" needs not even authentication
	lists   bool       // it leaves out, and does not refuse
	fails   fault.Code // with its ACLs, for a reason that lies behind the guard
}

const (
	rpcPart   = `{"topic":"t@"}`
	rpcCommit = `{"group":"g@","offsets":[{"topic":"t@","offset":"1"}]}`
	rpcQueue  = `{"topic":"t@","name":"q@"`
	rpcStore  = `{"target":{"app":"a@","store":"s"}`
	rpcActor  = `{"actor":{"app":"v@","type":"counter","id":"i"}`
	rpcRule   = `{"principal":"User:u@","host":"*","permission":3,"operation":3,"kind":2,"name":"t@","pattern":3}`
	rpcTx     = `"transactor":{"transactionalId":"x@","producerId":"987654"}`

	rpcWorker = "read topic t@, read group q@"
	rpcRepair = "alter topic v@-, write topic v@-counter-changelog"
	rpcRows   = "read topic a@-s-changelog"
)

// rpcTable has what removes things last.
var rpcTable = []rpcRow{
	{method: "Health/Check", needs: "anybody"},
	{method: "Health/List", needs: "anybody"},
	{method: "Health/Watch", needs: "anybody"},
	{method: "ServerReflection/ServerReflectionInfo", request: `{"listServices":""}`},
	{method: "Topics/DescribeCluster"},
	{method: "Access/WhoAmI"},
	{method: "Access/DescribeUsers", needs: "describe cluster"},
	{method: "Access/DescribeRules", needs: "describe cluster"},
	{method: "Access/DescribeQuotas", needs: "describe-configs cluster"},
	{method: "Access/Explain", request: `{"user":"u@","operation":3,"kind":2,"name":"t@"}`, needs: "describe cluster"},
	{method: "Access/AlterUsers", request: `{"changes":[{"name":"u@","remove":[1]}]}`, needs: "alter cluster"},
	{method: "Access/CreateRules", request: `{"rules":[` + rpcRule + `]}`, needs: "alter cluster"},
	{method: "Access/DeleteRules", request: `{"filters":[{"principal":"User:u@"}]}`, needs: "alter cluster"},
	{
		method: "Access/AlterQuotas", request: `{"changes":[{"entity":{"user":"u@"},"set":{"producer_byte_rate":1000}}]}`,
		needs: "alter-configs cluster",
	},

	{method: "Records/Publish", request: `{"topic":"t@","records":[{}]}`, needs: "write topic t@"},
	{method: "Records/Produce", request: `{"topic":"t@","records":{"records":[{}]}}`, needs: "write topic t@"},
	{method: "Records/InitProducer", needs: "write topic t@"},
	{method: "Records/Read", request: `{"partitions":[` + rpcPart + `]}`, needs: "read topic t@"},
	{
		method: "Records/Fetch", request: `{"start":{"creditBytes":"9999","partitions":[{"topic":"t@","from":{"offset":"0"}}]}}`,
		needs: "read topic t@",
	},
	{method: "Records/ListOffsets", request: `{"queries":[{"topic":"t@","position":{"timestampMs":"0"}}]}`, needs: "describe topic t@"},
	{method: "Consumer/Consume", request: `{"join":{"group":"c@","topics":["t@"]}}`, needs: "read topic t@, read group c@"},

	{method: "Topics/DescribeTopics", needs: "describe topic t@", lists: true},
	{method: "Topics/DescribeTopics", request: `{"topics":["t@"],"create":true}`, needs: "describe topic t@"},
	{method: "Topics/DescribeLogs", request: `{"topics":["t@"]}`, needs: "describe topic t@"},
	{method: "Topics/DescribeConfigs", request: `{"topics":["t@"]}`, needs: "describe-configs topic t@"},
	{
		method: "Topics/AlterConfigs", request: `{"topics":[{"topic":"t@","ops":[{"key":"retention.ms","value":"99999999"}]}]}`,
		needs: "alter-configs topic t@",
	},
	{method: "Topics/CreateTopics", request: `{"topics":[{"name":"t@"}]}`, needs: "create topic t@", fails: fault.TopicAlreadyExists},

	{method: "Groups/ListGroups", needs: "describe group g@", lists: true},
	{method: "Groups/DescribeGroups", request: `{"names":["g@"]}`, needs: "describe group g@"},
	{method: "Groups/CommitOffsets", request: rpcCommit, needs: "read group g@, read topic t@"},
	{method: "Groups/FetchOffsets", request: `{"group":"g@","partitions":[` + rpcPart + `]}`, needs: "describe group g@, describe topic t@"},
	{method: "Groups/ResetOffsets", request: `{"group":"g@","topics":["t@"],"shift":"1"}`, needs: "read group g@, read topic t@"},

	{method: "ShareGroups/AlterShareOffsets", request: `{"group":"s@","offsets":[` + rpcPart + `]}`, needs: "read group s@, read topic t@"},
	{method: "ShareGroups/DescribeShareOffsets", request: `{"group":"s@"}`, needs: "describe group s@"},
	{method: "ShareGroups/DeleteShareOffsets", request: `{"group":"s@","topics":["t@"]}`, needs: "delete group s@, read topic t@"},

	{method: "Settings/DescribeSettings", request: `{"owner":{"cluster":true}}`, needs: "describe-configs cluster"},
	{method: "Settings/DescribeSettings", request: `{"owner":{"group":"g@"}}`, needs: "describe-configs group g@"},
	{method: "Settings/AlterSettings", request: `{"owner":{"cluster":true}}`, needs: "alter-configs cluster"},
	{
		method: "Settings/AlterSettings", request: `{"owner":{"group":"g@"},"ops":[{"key":"share.delivery.count.limit","value":"3"}]}`,
		needs: "alter-configs group g@",
	},
	{method: "Settings/ListConfiguredGroups", needs: "describe-configs group g@", lists: true},

	{method: "Transactions/ListTransactions", needs: "describe transactional-id x@", lists: true},
	{method: "Transactions/DescribeTransaction", request: `{"transactionalId":"x@"}`, needs: "describe transactional-id x@"},
	{method: "Transactions/InitTransactions", request: `{"transactionalId":"x@"}`, needs: "write transactional-id x@"},
	{
		method: "Transactions/CommitInTransaction", request: `{` + rpcTx + `,"commit":` + rpcCommit + `}`,
		needs: "write transactional-id x@, read group g@, read topic t@", fails: fault.InvalidProducerIDMapping,
	},
	{
		method: "Transactions/EndTransaction", request: `{` + rpcTx + `}`, needs: "write transactional-id x@",
		fails: fault.InvalidProducerIDMapping,
	},
	{method: "Transactions/FetchStableOffsets", request: `{"group":"g@"}`, needs: "describe group g@"},
	{
		method: "Transactions/AbortTransaction", request: `{"transactionalId":"x@"}`, needs: "write transactional-id x@",
		fails: fault.InvalidTransactionState,
	},
	{method: "Transactions/ListOpenTransactions", request: `{"partitions":[` + rpcPart + `]}`, needs: "read topic t@"},
	{
		method: "Transactions/AbortInPartition", request: `{"partition":` + rpcPart + `,"producerId":"987654"}`, needs: "alter cluster",
		fails: fault.InvalidTransactionState,
	},

	{method: "Queue/ListQueues", needs: "describe topic t@, describe group q@", lists: true},
	{method: "Queue/DescribeQueue", request: rpcQueue + `}`, needs: "describe topic t@, describe group q@"},
	{method: "Queue/PutQueue", request: rpcQueue + `,"config":{"maxOut":"7"}}`, needs: rpcWorker},
	{method: "Queue/Take", request: rpcQueue + `}`, needs: rpcWorker},
	{method: "Queue/Settle", request: rpcQueue + `,"settlements":[{"outcome":1}]}`, needs: rpcWorker},
	{method: "Queue/ResetQueue", request: rpcQueue + `,"partitions":[{"offset":"1"}]}`, needs: rpcWorker},
	{method: "Queue/PauseQueue", request: rpcQueue + `,"untilMs":"4102444800000"}`, needs: rpcWorker},

	{method: "Members/DescribeState", needs: "describe cluster"},
	{method: "Members/AlterReplicas", request: `{"topics":[{"topic":"t@","replicas":1}]}`, needs: "alter cluster"},
	{method: "Members/ReplaceMember", request: `{"old":"9"}`, needs: "alter cluster", fails: fault.InvalidReplicaAssignment},
	{method: "Members/TransferLeader", request: `{"topic":"t@","to":"9"}`, needs: "alter cluster", fails: fault.InvalidReplicaAssignment},

	{method: "Operations/ChangeMember", request: `{"memberId":"1","state":"active"}`, needs: "alter cluster"},
	{method: "Operations/DescribeBalancer", needs: "describe cluster"},
	{method: "Operations/AlterBalancer", request: `{"mode":"on"}`, needs: "alter cluster", fails: fault.InvalidRequest},
	{method: "Operations/RecoverPartition", request: `{"topic":"t@"}`, needs: "alter cluster, delete topic t@", fails: fault.InvalidRequest},

	{method: "Losses/ReviewLosses", needs: "describe cluster"},
	{method: "Upgrades/HoldUpgrade", needs: "alter cluster"},
	{method: "Upgrades/FinishUpgrade", needs: "alter cluster"},

	{method: "Actors/ListActorTypes", needs: "describe topic v@-", lists: true},
	{method: "Actors/CallActor", request: rpcActor + `,"message":"e30="}`, needs: "write topic v@-calls.counter"},
	{method: "Actors/SendToActor", request: rpcActor + `,"message":"e30="}`, needs: "write topic v@-calls.counter"},
	{method: "Actors/GetActorState", request: rpcActor + `}`, needs: "read topic v@-counter-changelog"},
	{method: "Actors/ListActors", request: `{"app":"v@","type":"counter"}`, needs: "read topic v@-counter-changelog"},
	{method: "ActorOperations/DescribeActor", request: rpcActor + `}`, needs: "read topic v@-counter-changelog"},
	{method: "ActorOperations/ListBlockedActors", request: `{"app":"v@","type":"counter"}`, needs: "read topic v@-counter-changelog"},
	{
		method: "ActorOperations/ControlActors", request: rpcActor + `,"command":"retry"}`, needs: "alter topic v@-",
		fails: fault.ConditionFailed,
	},
	{
		method: "ActorOperations/ControlActors", request: rpcActor + `,"command":"skip"}`, fails: fault.ConditionFailed,
		needs: "alter topic v@-, read topic v@-mailbox.counter-repartition",
	},
	{method: "ActorOperations/ControlActors", request: rpcActor + `,"command":"delete"}`, needs: rpcRepair},
	{method: "ActorOperations/ControlActors", request: rpcActor + `,"command":"edit","state":"e30="}`, needs: rpcRepair},
	{method: "ActorOperations/ResendDeadLetters", request: rpcActor + `,"topic":"t@"}`, needs: "alter topic v@-, read topic t@"},

	{method: "Apps/ListApps", needs: "describe topic a@-", lists: true},
	{method: "Apps/DescribeApp", request: `{"name":"a@"}`, needs: "describe topic a@-"},
	{method: "Apps/DrawApp", request: `{"name":"a@","form":"text"}`, needs: "describe topic a@-"},
	{method: "Apps/GetRow", request: rpcStore + `}`, needs: rpcRows},
	{method: "Apps/ScanRows", request: rpcStore + `}`, needs: rpcRows},
	{method: "Rows/GetRows", request: rpcStore + `,"keys":[{}]}`, needs: rpcRows},
	{
		method: "Apps/SkipRecord", request: `{"name":"a@","topic":"t@"}`, needs: "alter topic a@-, read group a@, read topic t@",
		fails: fault.InvalidRequest,
	},
	{method: "Jobs/ForgetJob", request: `{"name":"a@"}`, needs: "alter topic a@-", fails: fault.UnknownApp}, // a@ is no job
	{method: "Apps/PauseApp", request: `{"name":"a@","paused":true}`, needs: "alter topic a@-"},
	{
		method: "Apps/ResetApp", request: `{"name":"a@"}`, needs: "alter topic a@-, delete topic a@-…, read group a@",
		fails: fault.NonEmptyGroup,
	},

	{
		method: "Workers/Work", request: `{"register":{"app":"w@","version":"1","types":[{"name":"n","inputs":["t@"]}]}}`,
		needs: "alter topic w@-, read topic w@-…, write topic w@-…, read group w@, read topic t@",
	},
	{method: "Workers/RemoveApp", request: `{"name":"w@"}`, needs: "alter topic w@-, delete topic w@-"},

	{method: "Queue/DeleteQueue", request: rpcQueue + `}`, needs: "read topic t@, delete group q@"},
	{method: "Groups/DeleteOffsets", request: `{"group":"g@","partitions":[` + rpcPart + `]}`, needs: "delete group g@, read topic t@"},
	{method: "Groups/DeleteGroups", request: `{"names":["d@"]}`, needs: "delete group d@"},
	{method: "Records/DeleteRecords", request: `{"partitions":[{"topic":"t@","offset":"1"}]}`, needs: "delete topic t@"},
	{method: "Topics/CreatePartitions", request: `{"topics":[{"topic":"t@","total":2}]}`, needs: "alter topic t@"},
	{method: "Topics/DeleteTopics", request: `{"names":["t@"]}`, needs: "delete topic t@"},
}

// rpcScene is a node that has one of everything.
type rpcScene struct {
	*world
	methods map[string][]protoreflect.MethodDescriptor // by "Service/Method", as the listener tells of them
}

func newRPCScene(t *testing.T) *rpcScene {
	s := &rpcScene{world: newWorld(t), methods: map[string][]protoreflect.MethodDescriptor{}}
	ctx, c := within(t), s.Client()
	s.addTopic(t, "tthere")
	s.addTopic(t, "in")
	s.addUser(t, "uthere")
	s.allow(t, "uthere", access.Topic, "in", access.Read)
	for range 2 {
		_, err := c.Produce(ctx, client.Record{Topic: "tthere", Value: []byte("v")})
		check(t, err)
	}
	for _, group := range []string{"gthere", "dthere"} {
		check(t, c.SetGroupOffsets(ctx, group, client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "tthere"}}))
	}
	check(t, c.Queue("tthere", "qthere").Ensure(ctx, client.QueueConfig{}))
	check(t, c.Claim(ctx, "xthere"))
	s.runCounting(t, "athere")
	counter.Run(t, "vthere", s.Member)

	ask, err := reflectionv1.NewServerReflectionClient(s.grpcConn(t, s.certificateOf(t, "nobody"))).ServerReflectionInfo(ctx)
	check(t, err)
	check(t, ask.Send(&reflectionv1.ServerReflectionRequest{MessageRequest: &reflectionv1.ServerReflectionRequest_ListServices{}}))
	all, err := ask.Recv()
	check(t, err)
	for _, service := range all.GetListServicesResponse().GetService() {
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service.Name))
		check(t, err)
		for methods, i := d.(protoreflect.ServiceDescriptor).Methods(), 0; i < methods.Len(); i++ {
			name := fmt.Sprint(d.Name(), "/", methods.Get(i).Name())
			s.methods[name] = append(s.methods[name], methods.Get(i))
		}
	}
	return s
}

// runCounting runs an application that counts topic "in" in store "s", and returns when its task does.
func (w *world) runCounting(t *testing.T, name string) {
	b := topology.NewBuilder(name)
	topology.From(b, topology.NewTopic("in", serde.String, serde.String)).GroupByKey().Count(topology.KV("s", serde.String, serde.Int64))
	topo, err := b.Build()
	check(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx, topo) }()
	t.Cleanup(func() {
		cancel()
		check(t, <-ended)
	})
	look := time.NewTicker(5 * time.Millisecond)
	defer look.Stop()
	for ctx := within(t); ; <-look.C {
		apps, err := w.Client().Apps(ctx)
		if check(t, cmp.Or(err, ctx.Err())); len(apps) == 1 && apps[0].Running == 1 {
			return
		}
	}
}

func (w *world) grpcConn(t testing.TB, c *tls.Config) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+w.GRPCAddr(), grpc.WithTransportCredentials(credentials.NewTLS(c)), grpc.WithNoProxy())
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// rules are those of a row, for what exists and what does not, without the one at index lacks.
func (r rpcRow) rules(t *testing.T, user string, lacks int) (all []access.Rule) {
	for i, need := range strings.Split(r.needs, ", ") {
		words := append(strings.Fields(need), access.ClusterName)
		if i == lacks || len(words) < 3 {
			continue
		}
		op, err := access.ParseOperation(words[0])
		check(t, err)
		kind, err := access.ParseKind(words[1])
		check(t, err)
		for _, at := range []string{"there", "ghost"} {
			name, prefix := strings.CutSuffix(strings.ReplaceAll(words[2], "@", at), "…")
			rule := access.Rule{
				Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Operation: op, Kind: kind, Name: name,
				Pattern: access.Literal,
			}
			if prefix {
				rule.Pattern = access.Prefixed
			}
			all = append(all, rule)
		}
	}
	return slices.Compact(all)
}

var rpcCode = regexp.MustCompile(`"code":\s*"([A-Z_]+)"`)

// call makes the call of a row for one of the two names. It returns the response with "@" for that name, and its first error.
func (s *rpcScene) call(t *testing.T, conn *grpc.ClientConn, m protoreflect.MethodDescriptor, r rpcRow, at string) (string, fault.Code) {
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	request, answer := dynamicpb.NewMessage(m.Input()), dynamicpb.NewMessage(m.Output())
	if r.request != "" {
		check(t, protojson.Unmarshal([]byte(strings.ReplaceAll(r.request, "@", at)), request))
	}
	desc := &grpc.StreamDesc{ClientStreams: m.IsStreamingClient(), ServerStreams: m.IsStreamingServer()}
	stream, err := conn.NewStream(ctx, desc, fmt.Sprint("/", m.Parent().FullName(), "/", m.Name()))
	check(t, err)
	_ = stream.SendMsg(request) // why it fails is there to be received
	if err = stream.RecvMsg(answer); err == nil && strings.Contains(protojson.Format(answer), `"started"`) {
		err = stream.RecvMsg(answer) // of Fetch
	}
	if err != nil {
		refusal := wire.RefusalOf(err)
		if want := codes.Code(fault.CodeOf(refusal).GRPC()); status.Code(err) != want {
			t.Errorf("%s: status %v, want %v", r.method, err, want)
		}
		return strings.ReplaceAll(refusal.Error(), at, "@"), fault.CodeOf(refusal)
	}
	text, code := protojson.Format(answer), fault.None
	if found := rpcCode.FindStringSubmatch(text); found != nil {
		code, _ = fault.CodeOfReason(found[1])
	}
	return strings.ReplaceAll(text, at, "@"), code
}

// state is all that the calls could change.
func (s *rpcScene) state(t *testing.T) string {
	ctx, c := within(t), s.Client()
	var b strings.Builder
	add := func(v any, err error) {
		check(t, err)
		fmt.Fprintf(&b, "%+v\n", v)
	}
	topics, err := c.Topics(ctx)
	for _, topic := range topics {
		if !strings.HasPrefix(topic.Name, "__") { // the audit's comes when it likes
			add([]any{topic.Name, len(topic.Partitions)}, err)
		}
	}
	logs, err := c.DescribeLogs(ctx, "tthere")
	check(t, err)
	add([]any{logs[0].Start, logs[0].End}, nil)
	add(c.DescribeConfigs(ctx, "tthere"))
	add(c.Groups(ctx))
	add(c.GroupOffsets(ctx, "gthere"))
	add(c.DescribeTransaction(ctx, "xthere"))
	add(c.Queues(ctx))
	add(c.Queue("tthere", "qthere").Describe(ctx, 0))
	apps, err := c.Apps(ctx)
	check(t, err)
	for _, a := range apps {
		add([]any{a.Name, a.State, a.Tasks, a.Running, a.Failed}, nil) // its usage grows by itself
	}
	add(c.Users(ctx))
	add(c.Rules(ctx, access.Filter{}))
	add(c.Quotas(ctx))
	return b.String()
}

// Goal: every method of the gRPC listener needs authentication and the ACLs of its row, and no more; who lacks one changes
// nothing and does not learn what exists. Method: the methods are those that the listener's reflection tells. Each is called
// without authentication, without an ACL, without each one of its ACLs, and with all of them. That last call is the control: it
// must not be rejected, and must change the state.
func TestGRPCEveryMethod(t *testing.T) {
	t.Parallel()
	s := newRPCScene(t)
	for name := range s.methods {
		if !slices.ContainsFunc(rpcTable, func(r rpcRow) bool { return r.method == name }) {
			t.Errorf("%s has no row: say who may call it", name)
		}
	}
	var rules []access.Rule
	user := func(row, lacks int) string { return fmt.Sprintf("row%d-lacks%d", row, lacks) }
	for i, r := range rpcTable {
		for lacks := -1; lacks <= strings.Count(r.needs, ","); lacks++ {
			rules = append(rules, r.rules(t, user(i, lacks), lacks)...)
		}
	}
	check(t, s.Client().CreateRules(within(t), rules...))
	before, nobody := s.state(t), s.grpcConn(t, s.certificateOf(t, "nobody"))
	for i, r := range rpcTable {
		for _, m := range s.methods[r.method] {
			s.stranger(t, m, r)
			if r.needs == "" || r.needs == "anybody" {
				continue
			}
			s.denied(t, nobody, m, r)
			for lacks := 0; strings.Contains(r.needs, ",") && lacks <= strings.Count(r.needs, ","); lacks++ {
				s.deniedOne(t, s.grpcConn(t, s.certificateOf(t, user(i, lacks))), m, r)
			}
		}
	}
	if after := s.state(t); after != before {
		t.Fatalf("what was refused has changed\n%s\nto\n%s", before, after)
	}
	for i, r := range rpcTable {
		if len(s.methods[r.method]) == 0 {
			t.Errorf("%s is not served", r.method)
		}
		if r.method == "Queue/DeleteQueue" && s.state(t) == before { // from here on there is less to look at
			t.Error("the state does not show what is allowed")
		}
		for _, m := range s.methods[r.method] {
			text, code := s.call(t, s.grpcConn(t, s.certificateOf(t, user(i, -1))), m, r, "there")
			if code != r.fails || r.lists && !strings.Contains(text, "@") {
				t.Errorf("%s with its rules: %v: %s", r.method, code, text)
			}
		}
	}
}

func (s *rpcScene) stranger(t *testing.T, m protoreflect.MethodDescriptor, r rpcRow) {
	conn := s.grpcConn(t, s.trust())
	defer func() { _ = conn.Close() }()
	want := fault.AuthenticationFailed
	if r.needs == "anybody" {
		want = fault.None
	}
	if text, code := s.call(t, conn, m, r, "there"); code != want || strings.Contains(text, "@") || strings.Contains(text, "millstream.api") {
		t.Errorf("%s without a login: %v: %s", r.method, code, text)
	}
}

// denied is for a user without any rule.
func (s *rpcScene) denied(t *testing.T, conn *grpc.ClientConn, m protoreflect.MethodDescriptor, r rpcRow) {
	there := s.deniedOne(t, conn, m, r)
	if ghost, _ := s.call(t, conn, m, r, "ghost"); ghost != there {
		t.Errorf("%s tells what exists:\n%s\n%s", r.method, there, ghost)
	}
}

func (s *rpcScene) deniedOne(t *testing.T, conn *grpc.ClientConn, m protoreflect.MethodDescriptor, r rpcRow) string {
	text, code := s.call(t, conn, m, r, "there")
	if r.lists && (code != fault.None || strings.Contains(text, "@")) || !r.lists && !code.Denied() {
		t.Errorf("%s without a rule of %q: %v: %s", r.method, r.needs, code, text)
	}
	return text
}
