// SPDX-License-Identifier: Apache-2.0
// A plugin for clang-tidy 14 that keeps its checks out of system headers. Without it, they spend most of
// their time there, on findings that nobody sees. tidy.py --quick loads it.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>
#include <clang-tidy/ClangTidyModuleRegistry.h>

#include <vector>

namespace {

// clang-tidy matches the translation unit before its declarations, so this check can choose which it visits.
class OwnCode : public clang::tidy::ClangTidyCheck {
   public:
    using ClangTidyCheck::ClangTidyCheck;

    void registerMatchers(clang::ast_matchers::MatchFinder* finder) override {
        finder->addMatcher(clang::ast_matchers::translationUnitDecl(), this);
    }

    void check(const clang::ast_matchers::MatchFinder::MatchResult& result) override {
        const clang::SourceManager& sources = *result.SourceManager;
        std::vector<clang::Decl*> own;
        for (clang::Decl* declaration : result.Context->getTranslationUnitDecl()->decls())
            if (!sources.isInSystemHeader(sources.getExpansionLoc(declaration->getLocation())))
                own.push_back(declaration);
        result.Context->setTraversalScope(own);
    }
};

class Module : public clang::tidy::ClangTidyModule {
   public:
    void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
        factories.registerCheck<OwnCode>("redlock-own-code");
    }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> registration{"redlock", "Skips system headers."};

}  // namespace
