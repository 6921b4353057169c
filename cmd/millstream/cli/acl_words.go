package cli

// An ACL on the command line is written USER OPERATION[,OPERATION] KIND NAME.

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// Shortcuts for several operations, like --producer and --consumer of kafka-acls.sh.
const (
	asProducer = "producer"
	asConsumer = "consumer"
)

var kindWords = []string{"topic", "group", "transactional-id", "subject", "cluster"}

// operationWords returns the names of the operations in a set.
func operationWords(set access.Operations) (words []string) {
	for op := access.All; op <= access.IdempotentWrite; op++ {
		if set.Has(op) {
			words = append(words, op.String())
		}
	}
	return words
}

// aclArgs is the parsed arguments of an ACL command.
type aclArgs struct {
	user       string
	operations []string
	resource   access.Resource
}

// parseACLArgs parses the arguments. A name without a kind is a topic.
func parseACLArgs(command string, words []string) (s aclArgs, err error) {
	if len(words) < 3 || len(words) > 4 {
		f := usage("%s takes USER OPERATION KIND NAME, %d given", command, len(words)).hint("%s alice read topic orders", command)
		if len(words) > 4 {
			f = f.because("a * needs quotes, and operations are separated by commas")
		}
		return s, f
	}
	if s.user, err = userName(words[0]); err != nil {
		return s, err
	}
	s.operations = strings.Split(strings.ToLower(words[1]), ",")
	kind, err := access.ParseKind(words[2])
	switch {
	case len(words) == 3 && err != nil:
		s.resource = access.Resource{Kind: access.Topic, Name: words[2]}
	case err != nil:
		return s, badArgument(err)
	case kind == access.Cluster && len(words) == 4 && words[3] != access.ClusterName:
		return s, usage("the cluster has no name").hint("%s %s", command, permit.Arguments([]string{words[0], words[1], "cluster"}))
	case kind == access.Cluster:
		s.resource = access.Resource{Kind: kind, Name: access.ClusterName}
	case len(words) == 4:
		s.resource = access.Resource{Kind: kind, Name: words[3]}
	}
	if s.resource.Name == "" {
		return s, usage("the name of the %s is missing", cmp.Or(kind, access.Topic)).hint("a name, or '*' for all")
	}
	return s, nil
}

// badArgument turns the error of parsing an argument into a usage error.
func badArgument(err error) *failure {
	f := refused("", err)
	return &failure{code: exitUsage, what: f.why, try: f.try}
}

// operationOn parses an operation and checks that it applies to the resource kind. The operation all applies to every kind.
func operationOn(kind access.Kind, word string) (access.Operation, error) {
	op, err := access.ParseOperation(word)
	known := strings.Join(operationWords(kind.Operations()), ", ")
	if err != nil {
		return op, badArgument(err).hint("for a %s: %s", kind, known)
	}
	if op != access.All && !kind.Operations().Has(op) {
		return op, usage("nobody can %s a %s", op, kind).hint("%s", known)
	}
	return op, nil
}

// hostOf parses --host. It returns "" if the flag is not set.
func hostOf(c *urfave.Context) (string, error) {
	host := c.String("host")
	if host == "" || host == "*" {
		return host, nil
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return "", usage("--host %q is not an IP address", host).because("ACLs support neither host names nor networks").hint("--host 192.0.2.7")
	}
	return ip.Unmap().WithZone("").String(), nil
}

// rulesOf builds the ACLs that a command line names. ACLs to be removed may have any operation, because Kafka's tools can create
// such ACLs.
func rulesOf(c *urfave.Context, permission access.Permission, going bool) ([]access.Rule, error) {
	said, err := parseACLArgs(c.Command.HelpName, c.Args().Slice())
	if err != nil {
		return nil, err
	}
	host, err := hostOf(c)
	if err != nil {
		return nil, err
	}
	if err := checkShortcuts(c, said); err != nil {
		return nil, err
	}
	base := access.Rule{Principal: access.UserPrefix + said.user, Host: cmp.Or(host, "*"), Permission: permission, Pattern: access.Literal}
	if c.Bool("prefix") {
		base.Pattern = access.Prefixed
	}
	var rules []access.Rule
	add := func(kind access.Kind, name string, ops ...access.Operation) {
		for _, op := range ops {
			r := base
			r.Kind, r.Name, r.Operation = kind, name, op
			if name != "" && !slices.Contains(rules, r) {
				rules = append(rules, r)
			}
		}
	}
	on := said.resource
	for _, word := range said.operations {
		switch word {
		case asProducer:
			add(on.Kind, on.Name, access.Write, access.Describe, access.Create)
			add(access.TransactionalID, c.String("transactional-id"), access.Write, access.Describe)
		case asConsumer:
			add(on.Kind, on.Name, access.Read, access.Describe)
			add(access.Group, c.String("group"), access.Read)
		default:
			op, err := operationOn(on.Kind, word)
			if err != nil && (!going || op == 0) {
				return nil, err
			}
			add(on.Kind, on.Name, op)
		}
	}
	return rules, nil
}

// checkShortcuts rejects flags and arguments that cannot be combined.
func checkShortcuts(c *urfave.Context, said aclArgs) error {
	producer, consumer := slices.Contains(said.operations, asProducer), slices.Contains(said.operations, asConsumer)
	switch {
	case (producer || consumer) && said.resource.Kind != access.Topic:
		return usage("%s and %s are for a topic", asProducer, asConsumer).hint("read or write for a %s", said.resource.Kind)
	case consumer && c.String("group") == "":
		return usage("a consumer needs a group").hint("--group NAME; or the operation read, for one that has no group")
	case !consumer && c.IsSet("group"):
		return usage("--group goes with the word %s", asConsumer).hint("%s USER read group NAME", c.Command.HelpName)
	case !producer && c.IsSet("transactional-id"):
		return usage("--transactional-id goes with the word %s", asProducer).hint("%s USER write transactional-id NAME", c.Command.HelpName)
	case c.Bool("prefix") && said.resource.Kind == access.Cluster:
		return usage("--prefix does not go with the cluster").hint("leave it out")
	}
	return nil
}
