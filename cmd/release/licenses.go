package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/google/licensecheck"
)

// accepted are the SPDX identifiers of the licences whose terms a release meets by carrying their texts. EPL-2.0 and MPL-2.0 also want
// users told where the source is, which noticesHead does.
var accepted = []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "EPL-2.0", "ISC", "MIT", "MPL-2.0", "Unlicense"}

const publicDomain = "LicenseRef-public-domain"

// leastPercent is how much of a file must be known licences. The rest is usually a title or a list of authors, but could be conditions.
const leastPercent = 90

// classified has the licences of files with more text than that, by the beginning of their SHA-256. A changed file must be read again.
var classified = map[string][]string{
	"4112d993296f1603": {"MIT"},                                 // github.com/parquet-go/parquet-go: bloom/xxhash/LICENSE
	"d18f6323b71b0b76": {"Apache-2.0", "MIT"},                   // go.yaml.in/yaml/v3: LICENSE
	"f597097efe3d9702": {"BSD-2-Clause", "BSD-3-Clause", "MIT"}, // modernc.org/libc: LICENSE-3RD-PARTY.md
	"5ae5bee3072a8413": {},                                      // modernc.org/memory: LICENSE-LOGO, a link to a picture
	"8438c9c89b849131": {publicDomain},                          // modernc.org/sqlite: LICENSE-SQLITE
	"f4a00ade8f4057ab": {"BSD-3-Clause", "MIT", publicDomain},   // modernc.org/sqlite: LICENSE-3RD-PARTY.md, its linked components
}

var (
	licenseFile = regexp.MustCompile(`(?i)^((un)?licen[sc]es?|copying)([-._]|$)`)
	// noticeFile matches the files that are distributed with a licence, but are none.
	noticeFile = regexp.MustCompile(`(?i)^(notice|patents)([-._]|$)`)
)

// classify returns the licences in the text of a licence file, or an error unless they are all accepted.
func classify(text []byte) (ids []string, err error) {
	hash := fmt.Sprintf("%.8x", sha256.Sum256(text))
	if ids, ok := classified[hash]; ok {
		return ids, nil
	}
	found := licensecheck.Scan(text)
	if found.Percent < leastPercent {
		return nil, fmt.Errorf("unknown licence: only %.0f%% of the text is recognized; if you have read and accept it, add %q to classified "+
			"in cmd/release/licenses.go", found.Percent, hash)
	}
	for _, m := range found.Match {
		if !slices.Contains(accepted, m.ID) {
			err = errors.Join(err, fmt.Errorf("the licence %s is not among the accepted ones of cmd/release/licenses.go", m.ID))
		}
		ids = append(ids, m.ID)
	}
	return ids, err
}
