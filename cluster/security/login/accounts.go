package login

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/saslprep"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

var scramMechanisms = [...]access.Mechanism{access.ScramSHA256, access.ScramSHA512}

var errWrong = fault.New(fault.AuthenticationFailed, "authentication failed: wrong user name or password")

// newAdmin returns the admin, and its companion if the password needs one. Both are nil without a password.
func newAdmin(password string) (admin, companion *permit.User, _ error) {
	if password == "" {
		return nil, nil, nil
	}
	admin = &permit.User{Name: permit.Admin}
	for _, m := range scramMechanisms {
		c, err := access.NewCredential(m, password, access.DefaultIterations)
		if err != nil {
			return nil, nil, fault.New(fault.InvalidConfig, "the password of the admin: %w", err)
		}
		admin.Credentials = append(admin.Credentials, c)
	}
	changes, err := saslprep.Changes(access.UserChange{Name: admin.Name, Set: admin.Credentials}, password)
	if err != nil {
		return nil, nil, fault.New(fault.InvalidConfig, "the password of the admin: %w", err)
	}
	if len(changes) > 1 {
		companion = &permit.User{Name: changes[1].Name, Credentials: changes[1].Set}
	}
	return admin, companion, nil
}

// account is what the node has stored under a name that a client claims.
type account struct {
	name  string
	user  *permit.User     // nil: there is no such user
	table *placement.Table // nil only for the admin
}

// find looks a name up, and prepares the audit event for a failure. Its only error is that the node is starting.
func (a *attempt) find(name string) (account, error) {
	found := account{name: name, table: a.options.Table()}
	a.user, a.why = "", ""
	switch {
	case name == permit.Admin && a.admin != nil:
		found.user = a.admin
	case found.table == nil:
		return found, errStarting
	case name != permit.Admin && usable(name) && !saslprep.IsCompanion(name):
		found.user = found.table.Access.User(name)
	}
	a.why = "no such user"
	if found.user != nil {
		a.user, a.why = name, "wrong password"
	}
	return found, nil
}

func (a *attempt) admitUser(u *permit.User) *caller.Principal {
	return a.admit(caller.Principal{Name: u.Name, Life: u.Life, Super: u == a.admin})
}

// credential returns the stored credential for a mechanism. If there is none it returns a fake one, which no password matches.
func (s *Service) credential(of account, m access.Mechanism) (c access.Credential, stored bool) {
	fake := s.fakeCredential(of, m) // in either case, so that timing reveals nothing
	if c, ok := of.user.Credential(m); ok {
		return c, true
	}
	return fake, false
}

// normalized returns the credential of an account's password after SASLprep, given its own for SCRAM-SHA-256. Without a companion no
// password matches it, and it takes the same work.
func (s *Service) normalized(of account, own access.Credential) access.Credential {
	companion := s.adminCompanion
	if of.name != permit.Admin && of.table != nil {
		companion = of.table.Access.User(saslprep.CompanionName(of.name))
	}
	keys, ok := companion.Credential(access.ScramSHA256)
	if !ok {
		keys = own
	}
	return saslprep.Normalized(own, keys)
}

// fakeCredential returns a fake credential. A name gets the same salt on all nodes and after each restart, as a stored one does.
//
// The key is the cluster id: 128 random bits that no gateway reveals before authentication. A key derived from the admin's
// password or from stored keys would be secret from users too. But each fake salt would then let them test passwords offline, and
// all fake salts would change with a password while the real ones stay.
func (s *Service) fakeCredential(of account, m access.Mechanism) access.Credential {
	key, users := s.secret, (*permit.Table)(nil)
	if t := of.table; t != nil && t.ClusterID != "" {
		key, users = t.ClusterID, t.Access
	}
	seed := access.ScramSHA256.Sign([]byte(key), []byte("millstream salt\x00"+m.String()+"\x00"+of.name))
	random := rand.NewChaCha8([32]byte(seed))
	like := s.shapesOf(users).choose(m, random.Uint64())
	salt := make([]byte, like.saltBytes)
	if like.javaSalt {
		salt = make([]byte, 17)
	}
	_, _ = random.Read(salt) // it never fails
	if like.javaSalt {
		salt[0] &= 3
		salt = new(big.Int).SetBytes(salt).Append(nil, 36)
	}
	none := make([]byte, m.Hash()().Size())
	return access.Credential{Mechanism: m, Iterations: like.iterations, Salt: salt, StoredKey: none, ServerKey: none}
}

// shape is what SCRAM reveals to any client about a credential. It depends on the tool that created the credential, so fake ones
// use the shapes of the stored ones.
type shape struct {
	iterations int
	saltBytes  int  // 0 if javas is set
	javaSalt   bool // the salt is as Kafka's tools make it: a number of 130 bits in base 36
}

func shapeOf(c access.Credential) shape {
	if n := len(c.Salt); n >= 20 && n <= 26 && strings.Trim(string(c.Salt), "0123456789abcdefghijklmnopqrstuvwxyz") == "" {
		return shape{iterations: c.Iterations, javaSalt: true}
	}
	return shape{iterations: c.Iterations, saltBytes: len(c.Salt)}
}

// shapes is the shapes of one table. It is immutable.
type shapes struct {
	of    *permit.Table
	inUse map[access.Mechanism][]numberedShape
}

type numberedShape struct {
	shape
	number uint64 // the same on all nodes
}

// shapesOf scans the users once for each table that an authentication meets.
func (s *Service) shapesOf(t *permit.Table) *shapes {
	if known := s.shapes.Load(); known != nil && known.of == t {
		return known
	}
	all, users := &shapes{of: t, inUse: map[access.Mechanism][]numberedShape{}}, t.Users()
	for _, m := range scramMechanisms {
		seen := map[shape]numberedShape{}
		for _, u := range users {
			if c, ok := u.Credential(m); ok {
				if like := shapeOf(c); seen[like].shape != like {
					sum := sha256.Sum256(fmt.Append(nil, like.iterations, like.saltBytes))
					seen[like] = numberedShape{like, binary.BigEndian.Uint64(sum[:])}
				}
			}
		}
		all.inUse[m] = slices.Collect(maps.Values(seen))
	}
	s.shapes.Store(all)
	return all
}

// choose uses rendezvous hashing, so that adding or removing a shape changes only the names that use it.
func (all *shapes) choose(m access.Mechanism, lot uint64) shape {
	best, highest := shape{iterations: access.DefaultIterations, saltBytes: access.SaltBytes}, uint64(0)
	for _, candidate := range all.inUse[m] {
		if score := rand.NewPCG(lot, candidate.number).Uint64(); score >= highest {
			best, highest = candidate.shape, score
		}
	}
	return best
}
