package corvo

import (
	"go/ast"
	"go/token"
	"testing"
)

// Each further type makes it harder for a beginner to find the dozen that matter. Aliases count as types.
func TestThePackageExportsAtMost93Types(t *testing.T) {
	var names []string
	for _, file := range sourceFiles(t, ".") {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.TYPE {
				for _, spec := range group.Specs {
					if name := spec.(*ast.TypeSpec).Name; name.IsExported() {
						names = append(names, name.Name)
					}
				}
			}
		}
	}
	if len(names) > 93 {
		t.Errorf("package corvo exports %d types; unexport some, or move their calls to package admin "+
			"(see tools/protogen/sdk/audience.mjs): %v", len(names), names)
	}
}
