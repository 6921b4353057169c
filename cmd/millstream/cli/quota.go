package cli

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// The keywords that name the entity of a quota.
const (
	forUser       = "user"
	forClient     = "client-id"
	forEachUser   = "default-user"
	forEachClient = "default-client-id"
)

var entityKeywords = []string{forUser, forClient, forEachUser, forEachClient}

// limits are the options of a quota, in the order of the columns.
var limits = []struct{ flag, key, help string }{
	{"produce", access.ProduceBytes, "`BYTES` per second that may be written, such as 10MB or 512KiB"},
	{"consume", access.FetchBytes, "`BYTES` per second that may be read"},
	{"request-time", access.RequestTime, "`PERCENT` of one CPU that requests may take"},
}

func (s *shell) quotaCommand() *urfave.Command {
	const whom = "WHOM is `user NAME`, `client-id NAME`, or both. `default-user` and `default-client-id` stand for each one that has\n" +
		"no quota of its own. Each node enforces a limit separately."
	var set, remove []urfave.Flag
	for _, l := range limits {
		set = append(set, &urfave.StringFlag{Name: l.flag, Usage: l.help})
		remove = append(remove, &urfave.BoolFlag{Name: l.flag, Usage: "only this limit"})
	}
	return &urfave.Command{
		Name: "quota", Usage: "limit the throughput and request time of users and clients", Description: whom,
		Subcommands: []*urfave.Command{
			{
				Name: "set", Usage: "set some limits of a quota, and keep the others", ArgsUsage: "WHOM", Description: whom, Action: s.quotaSet,
				Flags: append(set, addrFlag(), timeoutFlag()),
			},
			{Name: "ls", Usage: "list quotas", Action: s.quotaList, Flags: []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()}},
			{
				Name: "rm", Usage: "remove a quota, or some of its limits", ArgsUsage: "WHOM", Description: whom, Action: s.quotaRemove,
				Flags: append(remove, addrFlag(), timeoutFlag()),
			},
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

// parseEntity parses the entity that a quota applies to.
func parseEntity(words []string) (e access.Entity, err error) {
	const how = "`user NAME`, `client-id NAME`, `default-user` or `default-client-id`; --user is for authentication"
	if len(words) == 0 {
		return e, usage("the user or client id of the quota is missing").hint(how)
	}
	for len(words) > 0 {
		word, party := words[0], &e.User
		words = words[1:]
		if word == forClient || word == forEachClient {
			party = &e.ClientID
		}
		switch {
		case !slices.Contains(entityKeywords, word):
			return e, usage("%q does not say whom the quota is for", word).hint(how)
		case *party != access.Party{}:
			return e, usage("a quota is for one user and one client id at most").hint("a command for each")
		case word == forEachUser || word == forEachClient:
			party.Default = true
		case len(words) == 0 || words[0] == "":
			return e, usage("the name after %q is missing", word).hint(how)
		case words[0] == "*":
			return e, usage("quotas know no *").hint("default-%s", word)
		default:
			party.Name, words = words[0], words[1:]
		}
	}
	return e, nil
}

// entityWords formats an entity in the syntax of parseEntity.
func entityWords(e access.Entity) string {
	var words []string
	for i, p := range []access.Party{e.User, e.ClientID} {
		if p.Default {
			words = append(words, "default-"+entityKeywords[i])
		} else if p.Name != "" {
			words = append(words, entityKeywords[i], p.Name)
		}
	}
	return permit.Arguments(words)
}

// byteUnits is in descending order.
var byteUnits = []struct {
	name  string
	bytes float64
}{{"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1}}

var amount = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?) ?([A-Za-z%]*)(?:/s)?$`)

// parseLimit reads a positive amount: bytes with a unit, or percent.
func parseLimit(key, text string) (float64, bool) {
	parts := amount.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	unit := parts[2]
	if key == access.RequestTime {
		return n, err == nil && n > 0 && (unit == "" || unit == "%")
	}
	for _, u := range byteUnits {
		bits := len(unit) > 1 && unit != strings.ToLower(unit) && strings.HasSuffix(unit, "b") // 10Mb could mean megabits
		if !bits && (strings.EqualFold(unit, u.name) || strings.EqualFold(unit+"B", u.name)) {
			n = math.Round(n * u.bytes)
			return n, err == nil && n >= 1 && n <= 1<<53
		}
	}
	return 0, false
}

// limitWords formats a limit in the syntax of parseLimit, with the largest unit that divides it evenly.
func limitWords(key string, n float64) string {
	if key == access.RequestTime {
		return strconv.FormatFloat(n, 'f', -1, 64) + "%"
	}
	unit := byteUnits[len(byteUnits)-1]
	for _, u := range slices.Backward(byteUnits) {
		if math.Mod(n, u.bytes) == 0 {
			unit = u
		}
	}
	return strconv.FormatFloat(n/unit.bytes, 'f', -1, 64) + unit.name + "/s"
}

func (s *shell) quotaSet(c *urfave.Context) error {
	e, err := parseEntity(c.Args().Slice())
	if err != nil {
		return err
	}
	change := access.QuotaChange{Entity: e, Set: map[string]float64{}}
	var said []string
	for _, l := range limits {
		if !c.IsSet(l.flag) {
			continue
		}
		n, ok := parseLimit(l.key, c.String(l.flag))
		if !ok {
			return usage("--%s %q is no limit", l.flag, c.String(l.flag)).because("it takes %s", strings.ReplaceAll(l.help, "`", "")).
				hint("more than 0; `millstream quota rm` takes a limit away")
		}
		change.Set[l.key], said = n, append(said, l.flag+" "+limitWords(l.key, n))
	}
	if len(said) == 0 {
		return usage("quota set takes a limit").hint("--produce 10MB, --consume 10MB or --request-time 50")
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		if err := cl.AlterQuotas(ctx, change); err != nil {
			return refused("the quota was not set", err)
		}
		fmt.Fprintf(s.Stdout, "%s: %s\n", printable(entityWords(e)), strings.Join(said, ", "))
		return nil
	})
}

func (s *shell) quotaRemove(c *urfave.Context) error {
	e, err := parseEntity(c.Args().Slice())
	if err != nil {
		return err
	}
	some := c.Bool(limits[0].flag) || c.Bool(limits[1].flag) || c.Bool(limits[2].flag)
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		all, err := cl.Quotas(ctx)
		unseen := exitOf(err) == exitDenied // permission to alter quotas does not imply permission to describe them
		if err != nil && !unseen {
			return refused("the quotas could not be listed", err)
		}
		change := access.QuotaChange{Entity: e}
		var said []string
		for _, l := range limits {
			there := slices.ContainsFunc(all, func(q access.Quota) bool { return q.Entity == e && q.Limits[l.key] != 0 })
			if (there || unseen) && (!some || c.Bool(l.flag)) {
				change.Remove, said = append(change.Remove, l.key), append(said, l.flag)
			}
		}
		if len(said) == 0 {
			return fail(exitNotFound, "there is no such limit for "+entityWords(e)).hint("`millstream quota ls`")
		}
		if err := cl.AlterQuotas(ctx, change); err != nil {
			return refused("the quota was not removed", err)
		}
		fmt.Fprintf(s.Stdout, "%s: no limit for %s\n", printable(entityWords(e)), strings.Join(said, ", "))
		return nil
	})
}

// quotaRow is one quota of `quota ls`. Its limits have Kafka's names.
type quotaRow struct {
	User            string             `json:"user,omitempty"`
	DefaultUser     bool               `json:"default_user,omitempty"`
	ClientID        string             `json:"client_id,omitempty"`
	DefaultClientID bool               `json:"default_client_id,omitempty"`
	Limits          map[string]float64 `json:"limits"`
}

func (s *shell) quotaList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	return s.showListing(c, func(ctx context.Context, cl *client.Client) (listing, error) {
		l, rows := listing{columns: []string{"for", limits[0].flag, limits[1].flag, limits[2].flag}}, []quotaRow{}
		all, err := cl.Quotas(ctx)
		if err != nil {
			return l, refused("the quotas could not be listed", err)
		}
		for _, q := range all {
			e := q.Entity
			cells := []string{entityWords(e), "-", "-", "-"}
			for i, limit := range limits {
				if n, ok := q.Limits[limit.key]; ok {
					cells[i+1] = limitWords(limit.key, n)
				}
			}
			rows = append(rows, quotaRow{e.User.Name, e.User.Default, e.ClientID.Name, e.ClientID.Default, q.Limits})
			l.names, l.rows = append(l.names, cells[0]), append(l.rows, cells)
		}
		l.value = rows
		return l, nil
	})
}

// quotaCompletions returns the shell completions for the next argument of a quota.
func (s *shell) quotaCompletions(ctx context.Context, addr string, command *urfave.Command, said []string) []string {
	switch {
	case command.Name == "ls", len(said) > 0 && said[len(said)-1] == forClient:
		return nil
	case len(said) > 0 && said[len(said)-1] == forUser:
		return s.userNames(ctx, addr)
	}
	return entityKeywords
}
