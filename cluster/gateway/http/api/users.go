package api

import (
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/saslprep"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

type shownIdentity struct {
	Authentication    bool     `json:"authentication"`
	User              string   `json:"user"`
	Method            string   `json:"method"`
	Host              string   `json:"host"`
	Super             bool     `json:"super"`
	ExpiresMs         int64    `json:"expires_ms"`
	ClusterOperations []string `json:"cluster_operations"`
}

type shownUser struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
}

func (c call) whoAmI() error {
	s := shownIdentity{User: access.Anonymous, Super: true, ExpiresMs: -1}
	if p := c.Who.Principal; p != nil {
		s = shownIdentity{Authentication: true, User: p.Name, Method: p.Method, Host: p.Host, Super: p.Super, ExpiresMs: unixMs(p.Expires)}
	}
	s.ClusterOperations = []string{}
	for op, allowed := access.Read, c.Port.Operations(c.Who, theCluster); op <= access.IdempotentWrite; op++ {
		if allowed.Has(op) {
			s.ClusterOperations = append(s.ClusterOperations, op.String())
		}
	}
	return c.JSON(http.StatusOK, s)
}

func (c call) listUsers() error {
	users, err := c.Port.DescribeUsers(c.Who)
	if err != nil {
		return err
	}
	return respondWithPage(c, "users", users, func(u access.User) string { return u.Name }, func(u access.User) shownUser {
		return shownUser{u.Name, mapped(u.Passwords, func(p access.Password) string { return p.Mechanism.String() })}
	})
}

// userToChange authorizes a change of a user, and returns the mechanisms of its password. Error: fault.ResourceNotFound.
func (c call) userToChange(name string) ([]access.Mechanism, error) {
	if err := c.Need(access.Alter); err != nil {
		return nil, err
	}
	users, err := c.Port.DescribeUsers(c.Who)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(users, func(u access.User) bool { return u.Name == name })
	if at < 0 {
		return nil, fault.New(fault.ResourceNotFound, "there is no user %.200q with a stored password", name).
			WithHint("list the users; the password of admin is the node's setting security.admin")
	}
	return mapped(users[at].Passwords, func(p access.Password) access.Mechanism { return p.Mechanism }), nil
}

func (c call) createUser() error {
	var body struct {
		Name     string `json:"name"`
		Password string `json:"password"`
	}
	if err := c.Decode(&body, `{"name":"shop","password":"…"}`); err != nil {
		return err
	}
	switch _, err := c.userToChange(body.Name); {
	case err == nil:
		return fault.New(fault.DuplicateResource, "user %q already exists", body.Name).WithHint("change its password, or choose another name")
	case fault.CodeOf(err) != fault.ResourceNotFound:
		return err
	}
	return c.setPassword(body.Name, body.Password, []access.Mechanism{access.ScramSHA256, access.ScramSHA512})
}

func (c call) changePassword() error {
	var body struct {
		Password string `json:"password"`
	}
	if err := c.Decode(&body, `{"password":"…"}`); err != nil {
		return err
	}
	mechanisms, err := c.userToChange(c.PathValue("user"))
	if err != nil {
		return err
	}
	return c.setPassword(c.PathValue("user"), body.Password, mechanisms)
}

func (c call) setPassword(name, password string, mechanisms []access.Mechanism) error {
	change := access.UserChange{Name: name}
	for _, m := range mechanisms {
		credential, err := access.NewCredential(m, password, access.DefaultIterations)
		if err != nil {
			return err
		}
		change.Set = append(change.Set, credential)
	}
	changes, err := saslprep.Changes(change, password)
	if err != nil {
		return err
	}
	return c.alterUser(changes...)
}

func (c call) deleteUser() error {
	name := c.PathValue("user")
	mechanisms, err := c.userToChange(name)
	if err != nil {
		return err
	}
	if p := c.Who.Principal; p != nil && p.Name == name && !c.Flag("force") {
		return lockedOut("you are signed in as %q, and could not sign in with a password again", name)
	}
	return c.alterUser(access.UserChange{Name: name, Remove: mechanisms})
}

func (c call) alterUser(changes ...access.UserChange) error {
	return c.doneUnless(awaitChanges(c.Context(), func(done func([]error)) {
		c.Port.AlterUsers(c.Who, changes, c.by(), done)
	}))
}

// lockedOut rejects a change that the caller could not undo.
func lockedOut(format string, args ...any) error {
	return fault.New(fault.ConditionFailed, "this would lock you out: "+format, args...).WithHint("add the parameter force to do it anyway")
}
