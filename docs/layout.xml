<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The site's tabs. Doxygen's own titles would call both the manual's page and the C++ concepts "Concepts". -->
<doxygenlayout version="1.0">
  <navindex>
    <tab type="mainpage" visible="yes" title=""/>
    <tab type="pages" visible="yes" title="Manual" intro=""/>
    <tab type="classes" visible="yes" title="Classes and functions">
      <tab type="classlist" visible="yes" title="Classes" intro=""/>
      <tab type="namespacelist" visible="yes" title="Functions and constants" intro=""/>
      <tab type="concepts" visible="yes" title="C++ concepts" intro=""/>
      <tab type="classmembers" visible="yes" title="Members" intro=""/>
    </tab>
  </navindex>
</doxygenlayout>
