package metasync

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/permit"
)

// The subjects that share an issue are named up to these limits, and then counted.
const (
	namesInWarning = 5
	namesInPlan    = 1000
)

// The kinds of subjects.
const (
	kindTopic = "topic"
	kindGroup = "group"
	kindACL   = "ACL"
	kindQuota = "quota"
	kindUser  = "user"
)

// issue is something that is not carried over. Its texts do not name the subject, so that a thousand subjects share one warning.
type issue struct {
	kind         string // of the subjects; empty for the other cluster as a whole
	what, remedy string

	blocks    bool // records or offsets are not copied, so a promotion fails
	lost      bool // the topic is not copied, but others can be promoted
	retriable bool // a promotion tries again first
	behind    bool // it ends when the mirror has caught up
	quiet     bool // the status omits it, because it shows the cause elsewhere or it is normal during a move
}

// issues has the names of the subjects of each issue, as users are shown them.
type issues map[issue]map[string]bool

// add takes a name as it is in the other cluster.
func (is issues) add(i issue, name string) { is.addShown(i, shown(name)) }

func (is issues) addShown(i issue, name string) {
	if is[i] == nil {
		is[i] = map[string]bool{}
	}
	is[i][name] = true
}

func (is issues) addGeneral(i issue) { is.addShown(i, "") }

// shown quotes a name unless it is a plain word, and shortens it.
func shown(name string) string {
	const maxChars = 250
	if len(name) <= maxChars && permit.Quoted(name) == name {
		return name
	}
	return fmt.Sprintf("%.*q", maxChars, name)
}

func (is issues) sorted() []issue {
	return slices.SortedFunc(maps.Keys(is), func(a, b issue) int {
		return cmp.Or(cmp.Compare(b.kind, a.kind), cmp.Compare(a.what, b.what), cmp.Compare(a.remedy, b.remedy))
	})
}

func (is issues) any(so func(issue) bool) bool { return slices.ContainsFunc(is.sorted(), so) }

// lines returns one sentence for each chosen issue.
func (is issues) lines(chosen func(issue) bool) (lines []string) {
	for _, i := range is.sorted() {
		switch names := slices.Sorted(maps.Keys(is[i])); {
		case !chosen(i):
		case i.kind == "":
			lines = append(lines, i.text())
		default:
			lines = append(lines, subjects(i.kind, names, namesInWarning)+": "+i.text())
		}
	}
	return lines
}

// allLines is lines for every issue, and names every subject.
func (is issues) allLines() (lines []string) {
	for _, i := range is.sorted() {
		for names := range slices.Chunk(slices.Sorted(maps.Keys(is[i])), namesInWarning) {
			lines = append(lines, subjects(i.kind, names, namesInWarning)+": "+i.text())
		}
	}
	return lines
}

// doubts returns mirror.Progress.Doubts: the topics of which some partitions may be lacking.
func (is issues) doubts() map[string]string {
	all := map[string]string{}
	for _, i := range is.sorted() {
		if i.kind == kindTopic && i.blocks && !i.quiet {
			for name := range is[i] {
				all[name] = "topic " + name + ": " + i.what
			}
		}
	}
	return all
}

func (i issue) text() string {
	if i.remedy == "" {
		return i.what
	}
	return i.what + "; " + i.remedy
}

func subjects(kind string, names []string, most int) string {
	switch more := len(names) - most; {
	case len(names) == 1:
		return kind + " " + names[0]
	case more > 0:
		return kind + "s " + strings.Join(names[:most], ", ") + " and " + strconv.Itoa(more) + " more"
	}
	return kind + "s " + strings.Join(names, ", ")
}

// findings returns one finding for each subject, the blocking ones first.
func (is issues) findings() []mirror.Finding {
	var blocking, others []mirror.Finding
	for _, i := range is.sorted() {
		list := &others
		if i.blocks {
			list = &blocking
		}
		names := slices.Sorted(maps.Keys(is[i]))
		for n, name := range names[:min(len(names), namesInPlan+1)] {
			f := mirror.Finding{Subject: i.kind + " " + name, What: i.what, Remedy: i.remedy, Blocks: i.blocks}
			if i.kind == "" {
				f.Subject = "the other cluster"
			} else if n == namesInPlan {
				f.Subject = site.Count(len(names)-n, "more "+i.kind)
			}
			*list = append(*list, f)
		}
	}
	return append(blocking, others...)
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
}

// unreadable is the issue for a failed read of the other cluster. acl names what the read needs there.
func unreadable(kind, what, acl string, err error) issue {
	if isDenied(err) {
		return issue{kind: kind, what: "the other cluster denies reading " + what, remedy: "allow the mirror's user " + acl + " there"}
	}
	return issue{kind: kind, what: fmt.Sprintf("%s cannot be read from the other cluster (%v)", what, err), retriable: true}
}

func (i issue) blocking() issue {
	i.blocks = true
	return i
}
