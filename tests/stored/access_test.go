//go:build node || integration

package stored

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// holds compares users, ACLs and quotas with what was noted. Without any it wants none.
func (x *Permitted) holds(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	if x == nil {
		x = &Permitted{Users: []byte("[]"), Rules: []byte("[]"), Quotas: []byte("[]")}
	}
	users, noUsers := m.Client().Users(ctx)
	rules, noRules := m.Client().Rules(ctx, access.Filter{})
	quotas, noQuotas := m.Client().Quotas(ctx)
	if err := errors.Join(noUsers, noRules, noQuotas); err != nil {
		t.Fatal(err)
	}
	asNoted(t, users, x.Users)
	asNoted(t, rules, x.Rules)
	asNoted(t, quotas, x.Quotas)
}

func asNoted[T any](t *testing.T, got []T, noted []byte) {
	t.Helper()
	var want []T
	if err := json.Unmarshal(noted, &want); err != nil || len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		t.Errorf("there is %+v, want %+v (%v)", got, want, err)
	}
}

// Goal: users who were stored by an earlier build authenticate with their passwords. Method: the directory is opened with
// authentication. The controls are a password that was replaced and a user who was deleted.
func TestStoredUsersLogIn(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	w, err := Unpack("testdata/af2ea76-access.tar.zst", dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	logins := cluster.Security{AdminPassword: "of this test alone"}
	m := clustertest.Start(t, cluster.Config{DataDir: dir, GRPC: "127.0.0.1:0", Security: logins})
	usersLogIn(t, ctx, m, w)
}

func usersLogIn(t *testing.T, ctx context.Context, m *cluster.Member, w Written) {
	t.Helper()
	logIn := func(user, password string) error {
		c, err := remote.Dial(ctx, m.GRPCAddr(), remote.WithPassword(user, password))
		if err != nil {
			return err
		}
		_, err = c.WhoAmI(ctx)
		return errors.Join(err, c.Close())
	}
	for _, user := range []string{"ann", "bob"} {
		if err := logIn(user, w.Permitted.Passwords[user]); err != nil {
			t.Errorf("%s: %v", user, err)
		}
	}
	for _, user := range []string{"ann", "gone"} {
		if err := logIn(user, "the first one"); fault.CodeOf(err) != fault.AuthenticationFailed {
			t.Errorf("%s with a password that is gone: %v", user, err)
		}
	}
}
