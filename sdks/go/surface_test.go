package corvo

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

// Each further type makes it harder for a beginner to find the dozen that matter. Aliases count as types. The type of
// a job option does not, because it is generated and belongs to its With function.
func TestThePackageExportsAtMost89Types(t *testing.T) {
	ofOptions := typesOfJobOptions(t)
	var names []string
	for _, file := range sourceFiles(t, ".") {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.TYPE {
				for _, spec := range group.Specs {
					if name := spec.(*ast.TypeSpec).Name; name.IsExported() && !ofOptions[name.Name] {
						names = append(names, name.Name)
					}
				}
			}
		}
	}
	if len(names) > 89 {
		t.Errorf("package corvo exports %d types; unexport some, or move their calls to package admin "+
			"(see tools/protogen/sdk/audience.mjs): %v", len(names), names)
	}
}

// typesOfJobOptions returns the names of this package's types that the fields of the generated options have.
func typesOfJobOptions(t *testing.T) map[string]bool {
	file, err := parser.ParseFile(token.NewFileSet(), "job_options.gen.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for node := range ast.Preorder(file) {
		if options, ok := node.(*ast.StructType); ok {
			for _, field := range options.Fields.List {
				ast.Inspect(field.Type, func(part ast.Node) bool {
					if name, ok := part.(*ast.Ident); ok {
						names[name.Name] = true
					}
					_, isImported := part.(*ast.SelectorExpr)
					return !isImported
				})
			}
		}
	}
	return names
}
