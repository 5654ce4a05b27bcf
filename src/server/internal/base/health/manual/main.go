// Command manual prints the table of docs/incidents.md. tools/manual runs it, because it cannot import this module's internal packages.
package main

import (
	"fmt"

	"quoin.dev/server/internal/base/health"
)

func main() {
	fmt.Println("| code | finding | serves keys | accepts other requests | votes | leads | sends its data to peers | serves `snapshot save` |")
	fmt.Println("|---|---|---|---|---|---|---|---|")
	for c := range health.Conditions {
		fmt.Printf("| `%s` | %s |", c.Code(), c)
		for _, a := range []health.Action{health.ServeKeys, health.Accept, health.Vote, health.Lead, health.SendToPeer, health.SendToClient} {
			fmt.Print(map[bool]string{true: " yes |", false: " no |"}[c.Allows(a)])
		}
		fmt.Println()
	}
}
