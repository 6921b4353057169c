package cutover

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// sinkGroups takes the groups of sinks for Reserved, and cannot read the group "denied".
type sinkGroups struct{ mirror.Groups }

func (s sinkGroups) Describe(ctx context.Context, names []string) []mirror.Group {
	groups := s.Groups.Describe(ctx, names)
	for i := range groups {
		groups[i].Reserved = strings.HasPrefix(groups[i].Name, "connect-")
		if groups[i].Name == "denied" {
			groups[i] = mirror.Group{Name: "denied", Err: errors.New("it is denied")}
		}
	}
	return groups
}

// Goal: the end of the way back names the groups that would repeat records, and no others. Method: groups in a topic that is still
// mirrored and in one that is reversed.
func TestGroupsLeftBehind(t *testing.T) {
	for name, tt := range map[string]struct {
		promoted, group string
		there           int64 // 0 for none
		want            string
	}{
		"further in a mirrored topic": {"u", "g", 1, `group "g" in t are not copied back, because those topics are not promoted`},
		"unknown there":               {"u", "g", 0, `group "g" in t`},
		"as far there":                {"u", "g", 3, ""},
		"copied back":                 {"t", "g", 1, ""},
		"a sink that has moved":       {"t", "connect-s", 1, "a sink here"},
		"a sink that runs only here":  {"t", "connect-s", 0, `and get none: "connect-s"`},
		"not selected":                {"t", "unselected", 1, "the mirror does not select it"},
		"unreadable":                  {"t", "denied", 1, `group "denied" cannot be read`},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.Mirror("u", 1, nil)
			w.promote(mirror.Promote{Topics: []string{tt.promoted}, Reverse: true, Force: true})
			if tt.there > 0 {
				w.commitThere(tt.group, tt.there)
			}
			w.groups.Commit(tt.group, false, mirror.GroupOffset{Topic: "t", Offset: 3})
			env := w.env()
			env.Target.Groups = sinkGroups{&w.groups}
			env.HasGroup = func(name string) bool { return name != "unselected" && name != "denied" }
			got, err := Promote(t.Context(), env, mirror.Promote{EndReverse: true})
			if err != nil || (len(got.Warnings) == 0) != (tt.want == "") {
				t.Fatalf("got %+v, %v", got, err)
			}
			expect(t, got.Warnings, tt.want)
		})
	}
}
