package dbtype

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errMoney      = sqlstate.Define("22P02", "it is no amount of money; write '1234.50' or '$1,234.50'")
	errMoneyRange = sqlstate.Define("22003", "the amount is out of the range of money")
)

// ParseMoney reads an amount as PostgreSQL does with lc_monetary = C, and rounds it to cents.
func ParseMoney(s string) (cents int64, err error) {
	digits := strings.ReplaceAll(strings.TrimRight(strings.TrimLeft(s, " $+-("), " $+-)"), ",", "")
	if digits == "" || strings.Trim(digits, "0123456789.") != "" {
		return 0, errMoney
	}
	if strings.ContainsAny(s, "-(") {
		digits = "-" + digits
	}
	n, err := numeric.Parse(digits)
	if err != nil {
		return 0, errMoney
	}
	cents, ok := n.Round(2).Unscaled()
	if !ok {
		return 0, errMoneyRange
	}
	return cents, nil
}

// FormatMoney returns an amount such as -$1,234.50.
func FormatMoney(cents int64) string {
	sign, size := "", uint64(cents)
	if cents < 0 {
		sign, size = "-", -size
	}
	whole := strconv.FormatUint(size/100, 10)
	for at := len(whole) - 3; at > 0; at -= 3 {
		whole = whole[:at] + "," + whole[at:]
	}
	return fmt.Sprintf("%s$%s.%02d", sign, whole, size%100)
}
